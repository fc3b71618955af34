// SweepWorker: finds the blocks of one disk whose writer may have died before the commit. It asks the shards about every block
// that no shard has confirmed yet.
//
//   Fate ─► referenced: the block is settled
//           dead:       the block is erased once it has been unclaimed for unclaimed_ns, unless the disk's Adopter holds it
//           otherwise:  the shard is asked again later
//
// Nothing is erased without the answer of the shard that owns the block. A disk that is not registered, is fenced or refused, or
// whose index has lost rows, is skipped. The same task offers blocks for adoption (adopter.h), so the two never overlap.
#pragma once

#include "blocks/work/worker.h"

namespace skua::blocks {

class SweepWorker : Worker {
public:
    SweepWorker(const Context& context, Served& disk) : Worker(context), disk_(disk) {}
    // Runs until the process stops.
    Task<> sweep();

private:
    static constexpr u32 kFatesTogether = 1000;
    Task<> ask(ShardId shard, std::vector<BlockId> blocks);

    Served& disk_;
};

} // namespace skua::blocks
