#include "blocks/cache_size.h"

#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include <fstream>
#include "core/base/values.h"

namespace skua::blocks {

namespace {

constexpr u64 kMemoryShare = 16;
constexpr u64 kMostOfLocalServer = 256u << 20;

// The least number in the files of this name, in the group and those above it. A group without a limit says "max".
u64 leastLimit(const std::string& mount, std::filesystem::path group, const char* name) {
    for (u64 least = ~u64{0};; group = group.parent_path()) {
        if (u64 limit = 0; std::ifstream(mount + (group / name).string()) >> limit) least = std::min(least, limit);
        if (!group.has_relative_path()) return least;
    }
}

} // namespace

u64 usableMemory(const std::string& root) {
    u64 memory = static_cast<u64>(::sysconf(_SC_PHYS_PAGES)) * static_cast<u64>(::sysconf(_SC_PAGESIZE));
    std::ifstream groups(root + "/proc/self/cgroup");
    for (std::string line; std::getline(groups, line);) { // number:controllers:path
        const std::string group = line.substr(std::min(line.find('/'), line.size()));
        if (line.starts_with("0::")) memory = std::min(memory, leastLimit(root + "/sys/fs/cgroup", group, "memory.max"));
        else if (line.contains(":memory:"))
            memory = std::min(memory, leastLimit(root + "/sys/fs/cgroup/memory", group, "memory.limit_in_bytes"));
    }
    return memory;
}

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
