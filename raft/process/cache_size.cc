#include "raft/process/cache_size.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/base/values.h"

namespace skua::raft {

namespace {
constexpr u64 kSmallestCache = 8u << 20, kUsualCache = 64u << 20;
} // namespace

Result<u64> cacheBytes(const std::string& flag, const Config& config, registry::ServerRole role, u64 memory) {
    if (flag.empty()) {
        if (role != registry::ServerRole::kShard) return kUsualCache;
        const auto local_disks = config.count("disks"), replicas = config.count("replicas");
        const u64 parts = local_disks && *local_disks > 0 ? 16 * std::max<u64>(1, replicas ? *replicas : 1) : 4;
        return std::max(kUsualCache, memory / parts);
    }
    const auto bytes = parseAmount(flag, kInMib);
    if (!bytes) return Error(Code::Invalid, "--cache-mib: " + bytes.error().detail);
    if (*bytes < kSmallestCache || *bytes > memory)
        return Error(Code::Invalid,
                     fmt::format("--cache-mib: choose between 8 and {} MiB, which is all the memory that this server "
                                 "may use",
                                 memory >> 20));
    return bytes;
}

} // namespace skua::raft
