// How much memory a client uses for blocks that are under way. More of it lets hard disks share seeks and flushes.
#pragma once

#include <algorithm>
#include "client/client.h"

namespace skua::client {

// Raises the budgets to a 32nd of `memory` each, and to at most 416 MiB for writing and 512 MiB for read-ahead. `kept_bytes`
// limits the bytes of files that the caller can keep until they are durable.
inline void fitBudgets(ClientOptions& options, u64 memory, u64 kept_bytes = ~u64{0} / 2) {
    constexpr u64 kShare = 32, kMostWriting = 416u << 20, kMostReadAhead = 512u << 20;
    const u64 writing = std::min({memory / kShare, kMostWriting, kept_bytes / 4 * 5}); // parity needs no keeping
    options.span_budget_more = std::max(options.span_budget_more, writing - std::min(writing, options.span_budget));
    options.read_ahead_budget = std::max(options.read_ahead_budget, std::min(memory / kShare, kMostReadAhead));
}

} // namespace skua::client
