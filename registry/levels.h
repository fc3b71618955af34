// Levels: which releases the cluster's servers run, and when its level rises (core/base/version.h; docs/operating/upgrades.md,
// "Levels"). The memory of the registry's leader; without leadership it is empty. Pure.
//
//   level 2, ready 2 ── every server knows level 4, for ten minutes or until an administrator says so ──► level 4, ready 2
//   level 4, ready 2 ── the folders of every server have format 4, so that no earlier release opens them ──► level 4, ready 4
//
// Then the leader of each group lets it rise (raft/replica/leadership.cc). A server that is away, or runs an earlier release,
// stops both steps; one that is gone for good stops them until it is replaced, or its disks are confirmed dead.
#pragma once

#include <map>
#include <optional>
#include <vector>
#include "raft/state_machine.h"
#include "registry/schema.h"

namespace skua::registry {

inline constexpr u64 kRaiseAfter = 10 * kMinute;
// Clients of earlier releases cannot read edited files, so Feature::kEdits begins by itself only a day after the last of them.
inline constexpr u64 kAfterOldClients = kDay;
inline constexpr u64 kSilentNs = 15 * kSecond; // servers announce themselves every 5 s

class Levels {
public:
    explicit Levels(Age leads_since = {}) : begunAt_(leads_since) {}
    // A heartbeat: it is there, whatever its release.
    void beat(ServerId server, Age now) { servers_[server].beat_at = now; }
    // Every mount asks the registry for its map all the time.
    void sawClient(u32 protocol) { sawOldClient_ = sawOldClient_ || protocol < levelFor(Feature::kEdits); }
    Result<Announce::Reply> announced(const store::Reader& r, const Announce& a, Age now);
    // What is to be proposed now; asked about once a second.
    std::optional<SetLevel> next(const store::Reader& r, Age now);
    // By an administrator's word. The SetLevel is to be proposed.
    Result<std::optional<SetLevel>> told(const store::Reader& r, const Upgrade& word, raft::Time now);
    GetLevels::Reply report(const store::Reader& r, Age now) const;
    bool knows(ServerId server, u32 level) const; // its release does, as it has said
    // Its folder has the format that every group may have by now, so it may become a member of one.
    bool mayHaveGroups(const store::Reader& r, ServerId server) const;

private:
    struct Server {
        Age beat_at, said_at;
        Announce said;
    };
    struct Aim { // the next step
        LevelRow row;
        u32 level = 0; // that the servers must have
        bool folders = false;
    };
    Aim aimOf(const store::Reader& r, Age now) const;
    Behind behind(const ServerRow& row, const Aim& aim, Age now) const;
    // Those that count: not a server of disks that are all lost for good, or of none, unless it is there.
    std::vector<ServerRow> servers(const store::Reader& r, Age now) const;
    bool allReady(const store::Reader& r, const Aim& aim, Age now) const;
    u64 risesAt(const Aim& aim) const; // the age at which the level rises by itself
    Age heardAt(ServerId server) const;
    u32 newest() const; // the highest level that a server knows

    std::map<ServerId, Server> servers_;
    Hold hold_;
    Age begunAt_, oldClientsUntil_;
    bool sawOldClient_ = false; // since next() was asked
    u32 aimedAt_ = 0;
    Age readyFrom_, notReadyFrom_; // all servers, for the level aimedAt_; 0: they are not
};

} // namespace skua::registry
