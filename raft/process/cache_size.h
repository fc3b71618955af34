// How much memory a metadata server uses to cache rows, for all its groups together.
#pragma once

#include <string>
#include "core/base/machine.h"
#include "core/cluster/registry_messages.h"

namespace skua::raft {

inline constexpr const char* kCacheHelp =
    "Memory for cached metadata, in MiB (default: a quarter of the machine's memory for skua-shard, otherwise 64)";

// The value of --cache-mib if it is not empty, else the default. The shard servers of a local cluster share a sixteenth of
// `memory`. Invalid: the value is no size, is below 8 MiB, or exceeds `memory`.
Result<u64> cacheBytes(const std::string& flag, const Config& config, registry::ServerRole role, u64 memory);

} // namespace skua::raft
