// ComputedBlocks: the page sums of the last blocks that verified_row.h has computed as a whole, so that it does so only once.
//
// It belongs to the client's thread, and holds at most 4 MiB.
#pragma once

#include <list>
#include <memory>
#include <vector>
#include "core/async/sync.h"
#include "core/data/rows.h"

namespace skua::client {

struct ComputedBlock {
    std::vector<BlockRef> span; // the blocks from which it may be computed
    u32 index = 0;
    Event done;
    Error error;            // It could not be computed.
    std::vector<u64> pages; // plain sums; empty: the block does not have its sum
};
using ComputedBlocks = std::list<std::shared_ptr<ComputedBlock>>; // the one that was used last comes first
inline constexpr std::size_t kMostComputedBlocks = 128;

} // namespace skua::client
