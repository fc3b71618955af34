// How much memory a block server uses to cache what it has read, for all its disks together.
#pragma once

#include <string>
#include "core/base/machine.h"

namespace skua::blocks {

// The value of --cache-mib if it is not empty, else `block_cache` of the configuration, else a sixteenth of `memory`. The servers
// of a local cluster share that sixteenth. Invalid: the value is no size, or it exceeds `memory`.
Result<u64> cacheBytes(const std::string& flag, const Config& config, u64 memory);

} // namespace skua::blocks
