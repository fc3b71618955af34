// Chooses which blocks of a span to read. Pure.
//
// Any `data` blocks of a span give all the others, so a reader can go around a disk that is slow or has a long queue. That costs
// processor time, and more bytes if fewer than `data` blocks are wanted. So the wanted blocks are read unless others are clearly
// sooner. Bit i of a mask is block i.
#pragma once

#include <span>
#include "core/base/types.h"

namespace skua::client {

struct BlockChoice {
    u32 data = 0;
    u64 want = 0;                   // data blocks
    u64 usable = 0;                 // blocks that may be asked
    std::span<const u64> finish_ns; // by block: how long until it would have arrived
    u64 margin_ns = 0;              // a smaller gain is not worth decoding
};

// Returns `want`, or `data` usable blocks; 0 if neither is possible.
u64 chooseBlocks(const BlockChoice& choice);

// The `count` blocks of `among` that arrive first, or all if there are fewer. Among equals, the lower index wins.
u64 soonest(u64 among, u32 count, std::span<const u64> finish_ns);

// When the last of these blocks arrives.
u64 lastOf(u64 blocks, std::span<const u64> finish_ns);

} // namespace skua::client
