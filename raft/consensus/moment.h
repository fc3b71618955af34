// Moment: the time of a turn, as the pure parts of a host are told it.
#pragma once

#include <algorithm>
#include "core/base/types.h"

namespace skua::raft {

// `monotonic` (CLOCK_BOOTTIME) never goes back within a process; `wall` may jump.
struct Moment {
    Monotonic monotonic;
    Wall wall;
};

// How far `a` is ahead of `b`, ns; bounded, so that sums and differences of two do not overflow.
constexpr i64 difference(Wall a, Wall b) {
    constexpr u64 kMost = u64{1} << 61;
    return a < b ? -static_cast<i64>(std::min(b.value - a.value, kMost)) : static_cast<i64>(std::min(a.value - b.value, kMost));
}

// How long to sleep until the clock shows a whole multiple of `period`. What goes on by itself sleeps so: a thread wakes once for
// all of it, and the processes of one machine wake together.
constexpr u64 toNextMultiple(Monotonic now, u64 period) { return period - now.value % period; }

} // namespace skua::raft
