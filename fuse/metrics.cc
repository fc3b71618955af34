#include "fuse/metrics.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstring>
#include "core/base/version.h"
#include "fuse/mount.h"
#include "fuse/waiting.h"

namespace skua::fuse {

std::string operationName(u32 opcode) {
    static constexpr const char* kNames[] = {
        nullptr,       "lookup", "forget",  "getattr",   "setattr",     "readlink",   "symlink",  nullptr,
        "mknod",       "mkdir",  "unlink",  "rmdir",     "rename",      "link",       "open",     "read",
        "write",       "statfs", "release", nullptr,     "fsync",       "setxattr",   "getxattr", "listxattr",
        "removexattr", "flush",  "init",    "opendir",   "readdir",     "releasedir", "fsyncdir", "getlk",
        "setlk",       "setlkw", "access",  "create",    "interrupt",   "bmap",       "destroy",  "ioctl",
        "poll",        nullptr,  "forgets", "fallocate", "readdirplus", "rename2",    "lseek",    "copy_file_range"};
    const char* name = opcode < std::size(kNames) ? kNames[opcode] : nullptr;
    return name ? name : "op" + std::to_string(opcode);
}

void Metrics::answered(u32 opcode, u64 ns, int error, u64 bytes) {
    Operation& operation = operations_[opcode];
    const double seconds = static_cast<double>(ns) / kSecond;
    operation.within[static_cast<std::size_t>(std::ranges::lower_bound(kLimits, seconds) - kLimits.begin())]++;
    operation.ns += ns;
    if (error != 0) errors_[error]++;
    else if (opcode == FUSE_READ) read_ += bytes;
    else if (opcode == FUSE_WRITE) written_ += bytes;
}

void Metrics::addTo(std::vector<net::Sample>& samples) const {
    constexpr const char* kHelp = "How long requests of programs took, by operation";
    const auto value = [](u64 n) { return static_cast<double>(n); };
    for (const auto& [opcode, operation] : operations_) {
        const std::string name = operationName(opcode);
        u64 sum = 0;
        for (std::size_t i = 0; i < operation.within.size(); i++) {
            sum += operation.within[i];
            const std::string limit = i < kLimits.size() ? fmt::format("{}", kLimits[i]) : "+Inf";
            samples.push_back({"skua_mount_operation_seconds_bucket", kHelp, {{"operation", name}, {"le", limit}}, value(sum)});
        }
        samples.push_back(
            {"skua_mount_operation_seconds_sum", kHelp, {{"operation", name}}, static_cast<double>(operation.ns) / kSecond});
        samples.push_back({"skua_mount_operation_seconds_count", kHelp, {{"operation", name}}, value(sum)});
    }
    for (const auto& [error, count] : errors_) {
        const char* name = ::strerrorname_np(error);
        samples.push_back({"skua_mount_errors_total",
                           "Errors that programs got; ENOENT and ENODATA are usual",
                           {{"error", name ? name : std::to_string(error)}},
                           value(count)});
    }
    samples.push_back({"skua_mount_read_bytes_total", "Bytes that programs read", {}, value(read_)});
    samples.push_back({"skua_mount_written_bytes_total", "Bytes that programs wrote", {}, value(written_)});
}

net::Observed observed(const Session& session, Mount& mount, const Waiting& waiting) {
    net::Observed all;
    all.troubles = waiting.sentences();
    const auto add = [&](const char* name, const char* help, u64 value) {
        all.samples.push_back({name, help, {}, static_cast<double>(value)});
    };
    all.samples.push_back(
        {"skua_build_info", "Release and role of this process; always 1", {{"release", SKUA_VERSION}, {"role", "mount"}}, 1});
    session.metrics().addTo(all.samples);
    add("skua_mount_requests_waiting", "Requests of programs that are not answered yet", session.handled());
    add("skua_mount_waits_for_servers", "1 if programs have waited for servers for seconds", !all.troubles.empty());
    add("skua_mount_unstored_bytes", "Bytes that programs wrote and that are not stored yet",
        mount.vfs.memory.used() + mount.vfs.memory.spilled());
    const client::Services::Stats& stats = mount.client.services.stats;
    add("skua_mount_degraded_reads_total", "Reads that computed missing bytes from parity", stats.degraded);
    add("skua_mount_failed_block_requests_total", "Requests to block servers that failed", stats.failures);
    return all;
}

} // namespace skua::fuse
