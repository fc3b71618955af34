#include "client/local/control.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <set>
#include "client/local/folder.h"
#include "client/local/mounts.h"
#include "client/mounts/driver_link.h"

namespace skua::local {

namespace {

constexpr u64 kWatchMs = 3000;    // a process that ends meanwhile had been told to
constexpr u64 kRegisterMs = 1000; // without a registry, a server waits for longer

// Returns whether all of them have ended within the limit.
bool endAll(const LocalCluster& cluster, const std::vector<std::string>& names, int signal, u64 limit_ms) {
    for (const auto& name : names) (void)cluster.signal(name, signal);
    const auto gone = [&](const std::string& name) { return cluster.gone(name); };
    return waitUntil(limit_ms, [&] { return std::ranges::all_of(names, gone); });
}

// A metadata server hears from the registry that it was locked out, and ends. Until then its log says nothing after `from`.
Result<Started> startedForGood(const LocalCluster& cluster, const std::string& name, std::streamoff from) {
    waitUntil(kRegisterMs, [&] {
        std::ifstream log(cluster.logPath(name), std::ios::binary);
        log.seekg(from);
        for (std::string line; std::getline(log, line);)
            if (line.contains("registered id=")) return true;
        return !cluster.running(name);
    });
    return cluster.stillRuns(name);
}

Result<Started> mountAgain(const LocalCluster& cluster, const LocalProcess& driver, const Tell& warn) {
    MountWish wish{cluster.configPath(), driver.command.back()};
    for (std::size_t i = 0; i + 1 < driver.command.size(); i++)
        if (driver.command[i] == "-o") wish.options.push_back(driver.command[i + 1]);
    const auto before = cluster.running(driver.name);
    TRY_OK(mountNow(wish, warn));
    const int pid = cluster.running(driver.name).value_or(0);
    return Started{pid, before == pid};
}

Result<Started> startOne(const LocalCluster& cluster, const std::string& name, u64 watch_ms, const Tell& warn) {
    if (cluster.retired(name))
        return Error(Code::NotFound,
                     "the disk of " + name + " was removed from the cluster; `skua cluster add-disk` adds another one");
    TRY(const host::Command command, cluster.commandOf(name));
    if (isMount(name)) return mountAgain(cluster, {name, command}, warn);
    std::error_code ec;
    const std::uintmax_t logged = std::filesystem::file_size(cluster.logPath(name), ec);
    TRY(const Started started, cluster.serve({name, command}, watch_ms));
    if (started.already || name.starts_with("blocks-") || name == kGateway) return started;
    return startedForGood(cluster, name, ec ? 0 : static_cast<std::streamoff>(logged));
}

// Returns the mount points that it has unmounted.
Result<std::vector<std::string>> unmountAll(const LocalCluster& cluster, bool force, const Tell& failed) {
    std::vector<std::string> points;
    for (const auto& m : mountsOf(cluster)) {
        if (!mountedType(m.point).starts_with("fuse.skua")) continue; // its driver is told to go later, if there is one
        // Another cluster may be mounted there by now.
        if (const auto driver = client::DriverLink::toMount(m.point); driver && cluster.recordedPid(m.name) != driver->pid())
            continue;
        const auto gone = unmountNow(cluster.configPath(), m.point, force);
        if (gone.code() == Code::Io) failed(gone.error().detail); // nothing brings that back: the rest goes down
        else if (gone || (gone.code() == Code::Unavailable && mountedType(m.point).empty())) points.push_back(m.point);
        else if (!force) return gone.error();
    }
    return points;
}

} // namespace

Result<> killProcess(const LocalCluster& cluster, const std::string& name) {
    if (cluster.retired(name)) return Ok{};
    TRY_OK(cluster.signal(name, SIGKILL));
    if (cluster.waitGone(name, kSignalMs)) return Ok{};
    return Error(Code::Busy, name + " does not end");
}

void startProcesses(const LocalCluster& cluster, const std::vector<std::string>& names, const StartReport& report,
                    const Tell& warn) {
    const auto began = std::chrono::steady_clock::now();
    for (const std::string& name : names) {
        const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
        report(name, startOne(cluster, name, kWatchMs - std::min<u64>(kWatchMs, static_cast<u64>(passed.count())), warn));
    }
}

Result<Stopped> bringDown(const std::string& dir, bool force, const Tell& failed) {
    TRY(const LocalCluster cluster, existingCluster(dir));
    TRY_OK(cluster.lock());
    Stopped stopped;
    TRY(stopped.unmounted, unmountAll(cluster, force, failed));
    std::set<std::string> outliving;
    for (const auto& m : mountsOf(cluster))
        if (!cluster.gone(m.name)) outliving.insert(m.name);
    // The processes that write end first, and those that answer them last.
    for (const char* kind : {"s3-", "mount", "blocks-", "shard-", "cdc-", "registry-"}) {
        std::vector<std::string> some = cluster.names();
        std::erase_if(some, [&](const std::string& name) { return !name.starts_with(kind) || cluster.gone(name); });
        if (!isMount(kind)) stopped.servers += some.size();
        if (!endAll(cluster, some, SIGTERM, isMount(kind) && !force ? kCommitMs : kSignalMs) &&
            !endAll(cluster, some, SIGKILL, kSignalMs))
            failed("some processes do not end; `skua cluster status --dir " + dir + "` names them");
    }
    for (const auto& m : mountsOf(cluster)) {
        if (!cluster.gone(m.name)) continue;
        if (auto gone = forgetMount(cluster, m.name); !gone) failed(gone.error().detail);
        else if (outliving.contains(m.name)) stopped.outlived.push_back(m.point);
    }
    for (const auto& name : cluster.names())
        if (cluster.gone(name)) cluster.forget(name);
    return stopped;
}

} // namespace skua::local
