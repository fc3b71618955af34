// RebalanceWorker: lets the disks of this process take blocks from disks that are clearly fuller.
//
//   hints (how full all are) ─► balance.h ─► TakeMoves ─► as a repair (repair.h), copied from the old disk
//
// It has no task of its own. RepairWorker calls it while nothing needs repair, and writes the blocks within its own limits.
// While no shard has a block that may move, the shards are asked less and less often.
#pragma once

#include "blocks/work/balance.h"
#include "blocks/work/repair.h"

namespace skua::blocks {

class RebalanceWorker : Worker {
public:
    RebalanceWorker(const Context& context, RepairWorker& repair) : Worker(context), repair_(repair) {}
    void add(const Served& disk) { balancing_.push_back({disk}); }
    // Asks each shard at most once for blocks to move, and starts the moves. Returns true if there was something to do.
    Task<bool> rebalance();

private:
    struct Balancing { // of one disk
        const Served& served;
        Wanted wanted{};
        u32 percent = 0; // of its capacity in use
        bool filling() const { return !wanted.from.empty(); }
        Monotonic next{}; // when shards are asked again: they had nothing
    };
    Task<> lookAtFills();
    bool want(const std::vector<Fill>& fills);
    std::vector<shard::MoveTaker> moveTakers() const;

    RepairWorker& repair_;
    std::deque<Balancing> balancing_; // by disk
    Monotonic fillsAt_;
    u64 idle_ = 0;      // ns; grows while no block may move
    u32 nextMoved_ = 0; // the shard that is asked next for blocks to move
};

} // namespace skua::blocks
