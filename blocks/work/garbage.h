// GarbageWorker: erases the blocks of one disk that the shards list as garbage.
//
// GarbageFinder tells it which shards to ask. If the registry does not say which shards have garbage, it asks all of them in
// turn.
//
//   FindGarbage, for all disks of the process ─► TakeGarbage ─► erased, durably ─► DoneGarbage
//
// A shard drops its rows only after the blocks are gone, so after a crash or an error the same blocks are listed again. A block
// is erased only if the shard that lists it owns it. A disk that is fenced or refused, or whose index has lost rows, is skipped.
#pragma once

#include <deque>
#include <set>
#include "blocks/work/worker.h"

namespace skua::blocks {

class GarbageWorker : Worker {
public:
    GarbageWorker(const Context& context, Served& disk) : Worker(context), disk_(disk) {}
    // Runs until the process stops.
    Task<> collectGarbage();
    // 0: the disk erases nothing now.
    BlockServiceId disk() const { return mayErase(disk_) ? disk_.disk.info().service : BlockServiceId{}; }
    void found(ShardId shard);
    void wake() { found_.set(); }

private:
    static constexpr u32 kGarbageTogether = 1000;
    Task<bool> garbageOf(ShardId shard); // true: there is more

    Served& disk_;
    std::set<ShardId> due_;
    Event found_;
};

// GarbageFinder: asks each shard that has garbage for which disks of this process, and tells their workers.
class GarbageFinder : Worker {
public:
    GarbageFinder(const Context& context, std::deque<GarbageWorker>& workers) : Worker(context), workers_(workers) {}
    // Runs until the process stops.
    Task<> find();

private:
    Task<> findIn(ShardId shard);

    std::deque<GarbageWorker>& workers_;
};

} // namespace skua::blocks
