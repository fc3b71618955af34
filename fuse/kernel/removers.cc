#include "fuse/kernel/removers.h"

#include <fstream>

namespace skua::fuse {

namespace {

constexpr u64 kRememberProcessNs = 100 * kMillisecond; // `rm -r` should not cost two reads of /proc for each name

struct SeenProcess {
    pid_t thread = 0;
    u64 at = 0;
    u32 pid = 0;
    std::string program;
};

// Threads may have names of their own, so the name is that of the process.
SeenProcess lookAtProcess(pid_t thread, u64 now) {
    SeenProcess seen{thread, now, 0, {}};
    std::ifstream status("/proc/" + std::to_string(thread) + "/status");
    for (std::string line; seen.pid == 0 && std::getline(status, line);)
        if (line.starts_with("Tgid:")) seen.pid = static_cast<u32>(std::strtoul(line.c_str() + 5, nullptr, 10));
    std::ifstream name("/proc/" + std::to_string(seen.pid) + "/comm");
    std::getline(name, seen.program);
    return seen;
}

} // namespace

Remover removerOf(client::Client& client, pid_t thread) {
    thread_local SeenProcess last;
    const u64 now = client.clock.now().value;
    if (last.thread != thread || now - last.at > kRememberProcessNs) last = lookAtProcess(thread, now);
    return last.program.empty() ? Remover{} : client.metadata.remover(last.pid, last.program);
}

} // namespace skua::fuse
