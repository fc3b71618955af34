#include "blocks/cache_size.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/base/values.h"

namespace skua::blocks {

namespace {

constexpr u64 kMemoryShare = 16;
constexpr u64 kMostOfLocalServer = 256u << 20;

} // namespace

Result<u64> cacheBytes(const std::string& flag, const Config& config, u64 memory) {
    const std::string text = flag.empty() ? config.get("block_cache") : flag;
    if (text.empty()) {
        const auto local_servers = config.count("disks");
        if (!local_servers || *local_servers == 0) return memory / kMemoryShare;
        return std::min(kMostOfLocalServer, memory / kMemoryShare / *local_servers);
    }
    const std::string source = flag.empty() ? config.source("block_cache") + ": `block_cache`" : "--cache-mib";
    const auto bytes = parseAmount(text, flag.empty() ? kInBytes : kInMib);
    if (!bytes) return Error(Code::Invalid, fmt::format("{}: {}", source, bytes.error().detail));
    if (*bytes > memory)
        return Error(Code::Invalid, fmt::format("{}: {} is more than the {} MiB of memory that this server may use; choose less",
                                                source, bytesText(*bytes), memory >> 20));
    return bytes;
}

} // namespace skua::blocks
