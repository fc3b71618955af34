// GarbageWorker: erases the blocks of one disk that the shards list as garbage. It asks every shard in turn.
//
//   TakeGarbage ─► erased, durably ─► DoneGarbage
//
// A shard drops its rows only after the blocks are gone, so after a crash or an error the same blocks are listed again. A block
// is erased only if the shard that lists it owns it. A disk that is fenced or refused, or whose index has lost rows, is skipped.
#pragma once

#include "blocks/work/worker.h"

namespace skua::blocks {

class GarbageWorker : Worker {
public:
    GarbageWorker(const Context& context, Served& disk) : Worker(context), disk_(disk) {}
    // Runs until the process stops.
    Task<> collectGarbage();

private:
    static constexpr u32 kGarbageTogether = 1000;
    Task<bool> garbageOf(ShardId shard); // true: there is more

    Served& disk_;
};

} // namespace skua::blocks
