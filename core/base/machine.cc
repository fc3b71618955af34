#include "core/base/machine.h"

#include <sched.h>
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include <fstream>
#include "core/base/values.h"

namespace skua {

namespace {

constexpr unsigned kMostLoopsByDefault = 8;

// The folders of this process's control groups with this controller, and of the groups above them.
std::vector<std::string> controlGroups(const std::string& root, const std::string& controller) {
    std::vector<std::string> folders;
    std::ifstream groups(root + "/proc/self/cgroup");
    for (std::string line; std::getline(groups, line);) { // number:controllers:path
        const std::size_t first = line.find(':'), second = line.find(':', first + 1);
        if (second == line.npos) continue;
        const std::vector<std::string> controllers = splitList(line.substr(first + 1, second - first - 1));
        if (!controllers.empty() && std::ranges::count(controllers, controller) == 0) continue;
        const std::string mount = root + "/sys/fs/cgroup" + (controllers.empty() ? "" : "/" + controller);
        for (std::filesystem::path group = line.substr(second + 1);; group = group.parent_path()) {
            folders.push_back(mount + group.string() + "/");
            if (!group.has_relative_path()) break;
        }
    }
    return folders;
}

} // namespace

// A group without a limit says "max", or -1.
u64 usableMemory(const std::string& root) {
    u64 memory = static_cast<u64>(::sysconf(_SC_PHYS_PAGES)) * static_cast<u64>(::sysconf(_SC_PAGESIZE));
    for (const std::string& group : controlGroups(root, "memory"))
        for (const char* name : {"memory.max", "memory.limit_in_bytes"})
            if (u64 limit = 0; std::ifstream(group + name) >> limit) memory = std::min(memory, limit);
    return memory;
}

unsigned usableProcessors(const std::string& root) {
    cpu_set_t allowed;
    i64 count = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? CPU_COUNT(&allowed) : ::sysconf(_SC_NPROCESSORS_ONLN);
    for (const std::string& group : controlGroups(root, "cpu")) {
        i64 quota = 0, period = 0;
        std::ifstream(group + "cpu.max") >> quota >> period;
        std::ifstream(group + "cpu.cfs_quota_us") >> quota;
        std::ifstream(group + "cpu.cfs_period_us") >> period;
        if (quota > 0 && period > 0) count = std::min(count, quota / period);
    }
    return static_cast<unsigned>(std::max<i64>(count, 1));
}

Result<unsigned> loopCount(const Config& config, unsigned processors) {
    const std::string text = config.get("loops");
    if (text.empty()) return std::clamp(processors / 2, 1u, kMostLoopsByDefault);
    const auto count = parseCount(text, 1, kMostLoops);
    if (!count) return Error(Code::Invalid, config.source("loops") + ": `loops`: " + count.error().detail);
    return static_cast<unsigned>(*count);
}

Result<unsigned> loopCount(u64 flag, const Config& config, unsigned processors) {
    if (flag > kMostLoops) return Error(Code::Invalid, "--loops must be at most " + std::to_string(kMostLoops));
    if (flag == 0) return loopCount(config, processors);
    return static_cast<unsigned>(flag);
}

} // namespace skua
