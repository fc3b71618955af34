// What this process may use of its machine, and the defaults that follow from that.
//
// `root` stands before /proc and /sys, for tests. All calls block briefly, and may be made on any thread.
#pragma once

#include <string>
#include "core/base/config.h"

namespace skua {

inline constexpr unsigned kMostLoops = 64;

// The machine's memory, or the least limit of this process's control groups.
u64 usableMemory(const std::string& root = "");
// The processors that this process may run on, or fewer if a control group limits its time. At least 1.
unsigned usableProcessors(const std::string& root = "");

// How many event loops a process has (core/async/loops.h): `loops` of the configuration, or else one for every two processors and
// at most 8. Invalid: the value is not a number from 1 to kMostLoops.
Result<unsigned> loopCount(const Config& config, unsigned processors);
// The same, unless the option --loops has given a number other than 0.
Result<unsigned> loopCount(u64 flag, const Config& config, unsigned processors);

} // namespace skua
