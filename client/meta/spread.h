// Spread: whether a new directory stays in the shard of its parent, which makes it in one step, or goes where the coordinator
// puts it, which takes several.
//
// It stays, unless that shard has clearly more inodes than the others. How many each has is asked now and then, in the
// background. (A shard to which several clients write at once refuses by itself: shard/sharing/writers.h.)
#pragma once

#include <vector>
#include "client/map/cluster.h"
#include "core/async/sync.h"
#include "core/net/group_caller.h"

namespace skua::client {

class Spread {
public:
    Spread(Clock& clock, Cluster& cluster, net::GroupCaller& caller) : clock_(clock), cluster_(cluster), caller_(caller) {}
    bool stays(InodeId dir);
    Task<> stopped() { return tasks_.all(); }

private:
    Task<> count();

    Clock& clock_;
    Cluster& cluster_;
    net::GroupCaller& caller_;
    std::vector<ShardId> crowded_; // as counted last
    Monotonic countAgain_;
    TaskGroup tasks_;
};

// How many inodes each shard has. One request to the registry answers that, with numbers that are a second old. Below level 8,
// and while a new leader of the registry listens, every shard is asked.
Task<Result<std::vector<u64>>> inodesByShard(Cluster& cluster, net::GroupCaller& caller);

} // namespace skua::client
