// Quotas on directories. Every inode counts towards at most one quota, which is named after its root directory.
//
//   apply()    each shard keeps its own usage of each quota, exactly, in the entry that changes it
//   lead()     leaders report changed usage to the root's shard, and hear the limits and the usage of the other shards
//   admit()    a leader refuses what would exceed a limit, as far as it knows
//
// So a quota can be exceeded by what other shards have accepted in the last second, and by requests that are under way together.
#pragma once

#include <map>
#include <set>
#include "shard/context.h"

namespace skua::shard {

namespace quotas {
InodeId rootOf(const Inode&);
InodeId rootOf(const store::Reader&, InodeId); // none if the inode is not here
// An inode's row changes. Null: there was none, or there will be none.
void count(Context&, const Inode* before, const Inode* after);
// In the root's shard: the limits, and the usage of all shards except `but`.
Quota sum(const store::Reader&, InodeId root, std::optional<ShardId> but);
} // namespace quotas

// What a leader knows of quotas whose roots are in other shards.
class QuotaReports {
public:
    void started(const store::Reader&, ShardId here);
    void wrote(const store::Transaction&, ShardId here);
    bool inUse() const { return inUse_; }
    bool busy() const { return !due_.empty(); }
    // `after` has the rows as a request would leave them. Busy: the root's shard is asked first.
    Result<> admit(const Reading& before, const store::Transaction& after, InodeId root);
    void report(const store::Reader&, ShardId here, Age now, raft::Leader&, u64& last_token);
    void heard(u64 token, const Result<std::string>& reply, Age now);

private:
    struct Remote {
        std::optional<Quota> others;
        Age heard, next_report;
        bool under_way = false;
    };
    void changed(InodeId root, ShardId here);

    bool inUse_ = false;
    std::map<InodeId, Remote> remote_;
    std::set<InodeId> due_;
    std::map<u64, InodeId> calls_; // by token
};

} // namespace skua::shard
