// Which volumes lose their past versions when the disks are nearly full: those that have the most (reclaim.h).
//
//   each leader: VolumeRanks ── RankVolumes, every 5 s ──► VolumeTally at the leader of the root's shard
//                            ◄── the sums of all shards ──
//
// Both live in a leader's memory. A leader that hears nothing treats all volumes alike.
#pragma once

#include <map>
#include <set>
#include "shard/context.h"

namespace skua::shard {

class VolumeTally {
public:
    RankVolumes::Reply take(const RankVolumes& report, u16 shards, Age now);

private:
    struct Heard {
        RankVolumes report;
        Age at;
    };
    void forget(const RankVolumes& report);

    std::map<ShardId, Heard> heard_;
    std::map<InodeId, u64> sums_;
};

class VolumeRanks {
public:
    struct Choice {
        std::set<InodeId> volumes; // empty: all
        u64 share = 0;             // of the amount to free, by this shard's part of their past versions
    };

    // Called while space is short. `took`: as in RankVolumes.
    void report(const store::Reader& rows, ShardId here, bool took, Age now, raft::Leader& leader, u64& last_token);
    void heard(u64 token, const Result<std::string>& reply, Age now);
    // False: space has just become short, and the other shards may be about to report.
    bool settled(Age now) const;
    bool anyTook() const { return all_.took; }
    // As many leading volumes as hold `amount`, times 2^`widened`.
    Choice choose(u64 amount, u32 widened, Age now) const;

private:
    bool fresh(Age now) const;

    std::vector<VolumePast> own_;
    RankVolumes::Reply all_;
    std::optional<Age> heard_;
    Age first_, last_; // reports of this shortage
    u64 token_ = 0;    // of the report that is under way
};

} // namespace skua::shard
