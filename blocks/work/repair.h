// RepairWorker: writes the blocks that spans miss again, on the disks of this process. The shards' leaders say which
// (shard/repair/repairs.h).
//
//   TakeRepairs ─► an id for the new block ─► rebuilt from the span's other blocks, its sum checked ─► ReplaceBlock
//
// A disk takes a few blocks at a time; background.h says how fast. Blocks that were written and not put in place are given back;
// those of a process that died are found by the sweep. A repair that fails is logged, and this worker does not repeat it.
#pragma once

#include <deque>
#include "blocks/work/worker.h"

namespace skua::blocks {

class RebalanceWorker;

class RepairWorker : Worker {
public:
    using Worker::Worker;
    void add(const Served& disk) { repairing_.push_back({disk}); }
    // Runs until the process stops. After each round that found nothing to repair, `rebalancer` gets a turn.
    Task<> repair(RebalanceWorker& rebalancer);
    // Ends the pause of repair(): there may be new work, or the process stops.
    void wake() { workIsLikely_.set(); }
    // Returns the disks that may take blocks now, each time beginning with another one.
    std::vector<shard::RepairTaker> takers();
    // Starts to write one block, and does not wait for it. A task for a disk of another process is ignored.
    void begin(const shard::Repair& task);

private:
    struct Repairing { // of one disk
        const Served& served;
        u32 running = 0;
        Monotonic next{}; // when it may take another block
    };
    struct Reserved { // at a shard, for the ids of new blocks
        ReservationId id;
        Monotonic since;
        u32 used = 0;
    };
    Task<bool> repairsOf(ShardId shard);
    Task<> repairOne(Repairing& r, shard::Repair task);
    Task<Result<>> repairBlock(const Served& d, const shard::Repair& task);
    Task<Result<BlockId>> newBlock(ContentId content);

    std::deque<Repairing> repairing_;          // by disk
    std::map<u16, Reserved> reserved_;         // by shard
    std::map<ShardId, Monotonic> silentUntil_; // shards that have not answered are asked less often
    u64 turn_ = 0;                             // of takers()
    Event repaired_, workIsLikely_;
};

} // namespace skua::blocks
