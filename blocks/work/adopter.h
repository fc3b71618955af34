// Adopter: offers the blocks of one disk that no shard has confirmed yet, so that shards that have lost their recent past can
// take back blocks that have moved since (shard/ops/adopt_blocks.cc).
//
// After a restore that means all blocks of the disk (Unsettled::unsettleAll), and otherwise the few that were written just before
// the server started. Blocks that a shard may still want are offered again, less and less often.
//
// The task that sweeps the disk calls offer(), so the sweep never erases a block while it is being adopted.
#pragma once

#include <algorithm>
#include <vector>
#include "blocks/store/store.h"
#include "core/net/group_caller.h"
#include "shard/messages.h"

namespace skua::blocks {

class Cluster;

class Adopter {
public:
    // The disk has registered, perhaps with a restored cluster.
    void begin(Store& store, Monotonic now);
    // Nanoseconds until offer() has work.
    u64 untilDue(Monotonic now) const { return waiting_.empty() ? ~u64{0} : next_.value - std::min(next_, now).value; }
    // A shard may still want the block, so the sweep must not erase it. Disks report all that they miss within a scrub period.
    bool holds(const BlockId& id, Monotonic now) const;
    // Offers each waiting block once, and ends early if `stopping` is set.
    Task<> offer(Clock& clock, Cluster& cluster, Store& store, BlockServiceId service, const Event& stopping);

private:
    // Returns the blocks that are to be offered again.
    static Task<Result<std::vector<BlockId>>> offerSome(net::GroupCaller& caller, Store& store, shard::OfferBlocks offer);

    std::vector<BlockId> waiting_; // sorted
    Monotonic begun_, next_;
    std::vector<BlockServiceId> silent_; // disks that the registry does not hear from
    Monotonic silentUntil_;              // when the registry is asked again
};

} // namespace skua::blocks
