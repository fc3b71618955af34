// The other `cluster` commands: down, status, kill, start, logs.
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <set>
#include <thread>
#include "client/cli/all.h"
#include "client/cli/cluster/cluster_disks.h"
#include "client/cli/cluster/cluster_folder.h"
#include "client/cli/cluster/cluster_options.h"
#include "client/cli/cluster/gateway.h"
#include "client/cli/cluster/mounts.h"
#include "client/mounts/driver_link.h"
#include "core/base/config.h"

namespace skua::cli {

std::string clusterDir(const std::string& flag) {
    if (!flag.empty()) return flag;
    if (const char* config = std::getenv("SKUA_CONFIG"); config && *config) {
        const auto dir = std::filesystem::path(config).parent_path();
        if (std::filesystem::exists(dir / "run")) return dir.string();
    }
    return defaultClusterFolder();
}

Result<LocalCluster> existingCluster(const std::string& dir) {
    std::error_code ec;
    const auto at = std::filesystem::canonical(dir, ec);
    LocalCluster cluster(ec ? dir : at.string());
    if (!cluster.exists())
        return Error(Code::NotFound, fmt::format("there is no cluster in {0}; `skua cluster up --dir {0}` makes one", dir));
    if (access(cluster.path("run").c_str(), R_OK | W_OK | X_OK) != 0)
        return Error(Code::Denied, cluster.dir() + " belongs to another user; only that user and root can manage the cluster");
    if (isUnusedCopy(cluster))
        return Error(
            Code::NotFound,
            fmt::format("{} is a copy of another cluster, and has not been started yet; `skua cluster up --dir {}` starts it",
                        cluster.dir(), dir));
    TRY_OK(moveIn(cluster, {}));
    return cluster;
}

namespace {

constexpr u64 kWatchMs = 3000; // a process that ends meanwhile had been told to

bool waitEnded(const LocalCluster& cluster, const std::vector<std::string>& names, u64 seconds) {
    const auto gone = [&](const std::string& name) { return cluster.gone(name); };
    return waitUntil(seconds * 1000, [&] { return std::ranges::all_of(names, gone); });
}

int status(const LocalCluster& cluster, bool json) {
    nlohmann::json out = nlohmann::json::array();
    int ended = 0;
    for (const auto& name : cluster.names()) {
        const auto pid = cluster.running(name);
        const auto ending = pid ? std::nullopt : cluster.pidOf(name); // its locks and port may be held yet
        if (!pid) ended++;
        if (json) {
            nlohmann::json one = {{"name", name}, {"running", pid.has_value()}, {"ending", ending.has_value()}};
            if (pid) one["pid"] = *pid;
            else one["last_log_line"] = cluster.lastLogLine(name);
            out.push_back(one);
        } else if (pid) {
            print(name + "  running  pid " + std::to_string(*pid) + "\n");
        } else if (ending) {
            print(name + "  ending  pid " + std::to_string(*ending) + "\n");
        } else {
            print(name + "  ended  " + cluster.lastLogLine(name) + "\n");
        }
    }
    if (json) print(out);
    return ended ? kFailed : kFine;
}

int killOne(const LocalCluster& cluster, const std::string& name) {
    if (cluster.retired(name)) return kFine;
    if (auto ok = cluster.signal(name, SIGKILL); !ok) return fail(ok.error().detail);
    return waitEnded(cluster, {name}, 10) ? kFine : fail(name + " does not end");
}

Result<Started> startOne(LocalCluster& cluster, const std::string& name, u64 watch_ms) {
    if (cluster.retired(name))
        return Error(Code::NotFound,
                     "the disk of " + name + " was removed from the cluster; `skua cluster add-disk` adds another one");
    TRY(const std::vector<std::string> command, cluster.commandOf(name));
    if (!name.starts_with("mount")) return cluster.serve({name, command}, watch_ms);
    std::vector<std::string> options;
    for (std::size_t i = 0; i + 1 < command.size(); i++)
        if (command[i] == "-o") options.push_back(command[i + 1]);
    const auto before = cluster.running(name);
    TRY_OK(mountNow(cluster.configPath(), command.back(), options));
    const int pid = cluster.running(name).value_or(0);
    return Started{pid, before == pid};
}

// A metadata server hears from the registry that it was locked out, and ends. Until then its log says nothing after `from`.
Result<Started> startedForGood(const LocalCluster& cluster, const std::string& name, std::streamoff from) {
    constexpr int kTurns = 100; // of 10 ms: without a registry it waits for longer
    for (int i = 0; i < kTurns && cluster.running(name); i++) {
        std::ifstream log(cluster.logPath(name), std::ios::binary);
        log.seekg(from);
        bool registered = false;
        for (std::string line; !registered && std::getline(log, line);) registered = line.find("registered id=") != line.npos;
        if (registered) break;
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return cluster.stillRuns(name);
}

int logs(const LocalCluster& cluster, const std::string& name, bool follow, u64 lines) {
    if (auto known = cluster.commandOf(name); !known) return fail(known.error().detail);
    const std::string count = std::to_string(lines), path = cluster.logPath(name);
    if (follow) execlp("tail", "tail", "-n", count.c_str(), "-F", path.c_str(), static_cast<char*>(nullptr));
    else execlp("tail", "tail", "-n", count.c_str(), path.c_str(), static_cast<char*>(nullptr));
    return fail("tail cannot be run");
}

int clusterStart(LocalCluster& cluster, const std::vector<std::string>& names) {
    const auto began = std::chrono::steady_clock::now();
    int code = kFine;
    for (const std::string& name : names) {
        const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
        std::error_code ec;
        const std::uintmax_t logged = std::filesystem::file_size(cluster.logPath(name), ec);
        auto one = startOne(cluster, name, kWatchMs - std::min<u64>(kWatchMs, static_cast<u64>(passed.count())));
        if (one && !one->already && !name.starts_with("blocks-") && !name.starts_with("mount") && name != kGateway)
            one = startedForGood(cluster, name, ec ? 0 : static_cast<std::streamoff>(logged));
        if (one) print(name + (one->already ? "  already running" : "  started") + "  pid " + std::to_string(one->pid) + "\n");
        else code = fail(one.error().detail);
    }
    return code;
}

int clusterDown(LocalCluster& cluster, const std::string& dir, bool force) {
    if (auto locked = cluster.lock(); !locked) return fail(locked.error().detail);
    int code = kFine;
    std::string said; // printed at the end, because a closed pipe ends this program
    for (const auto& m : mountsOf(cluster)) {
        if (!mountedType(m.point).starts_with("fuse.skua")) continue; // its driver is told to go below, if there is one
        // Another cluster may be mounted there by now.
        if (const auto driver = client::DriverLink::toMount(m.point); driver && cluster.recordedPid(m.name) != driver->pid())
            continue;
        ::setenv("SKUA_CONFIG", cluster.configPath().c_str(), 1);
        const auto gone = unmountNow(m.point, force);
        if (gone.code() == Code::Io) code = fail(gone.error().detail); // nothing brings that back: the rest goes down
        else if (gone || (gone.code() == Code::Unavailable && mountedType(m.point).empty()))
            said += "Unmounted " + m.point + ".\n";
        else if (!force) return fail(gone.error().detail);
    }
    std::set<std::string> outliving;
    for (const auto& m : mountsOf(cluster))
        if (!cluster.gone(m.name)) outliving.insert(m.name);
    // Those who write first, those who answer them last.
    std::size_t servers = 0;
    for (const char* kind : {"s3-", "mount", "blocks-", "shard-", "cdc-", "registry-"}) {
        std::vector<std::string> some;
        for (const auto& name : cluster.names())
            if (name.starts_with(kind) && !cluster.gone(name)) some.push_back(name);
        for (const auto& name : some) (void)cluster.signal(name, SIGTERM);
        const bool drivers = std::string_view(kind) == "mount";
        if (!drivers) servers += some.size();
        if (waitEnded(cluster, some, drivers && !force ? 90 : 10)) continue;
        for (const auto& name : some) (void)cluster.signal(name, SIGKILL);
        if (!waitEnded(cluster, some, 10))
            code = fail("some processes do not end; `skua cluster status --dir " + dir + "` names them");
    }
    for (const auto& m : mountsOf(cluster)) {
        if (!cluster.gone(m.name)) continue;
        if (auto gone = forgetMount(cluster, m.name); !gone) code = fail(gone.error().detail);
        else if (outliving.contains(m.name))
            said +=
                "Stopped the driver of " + m.point +
                ", which has committed all changes. Copies of the mount, such as in another mount namespace, no longer work.\n";
    }
    for (const auto& name : cluster.names())
        if (cluster.gone(name)) cluster.forget(name);
    print(said +
          (servers ? fmt::format("Stopped {} server{}.\n", servers, servers == 1 ? "" : "s") : "No server was running.\n"));
    return code;
}

} // namespace

void addCluster(Commands& all) {
    {
        auto o = std::make_shared<UpOptions>();
        auto given = std::make_shared<Flags*>(nullptr);
        Flags& f = all.add("cluster up", "Starts a cluster on this machine, and waits until it works; can be repeated",
                           "skua cluster up --disks 8 --mount ~/skua", [o, given] {
                               o->disks_given = (*given)->given("--disks");
                               o->shards_given = (*given)->given("--shards");
                               o->replicas_given = (*given)->given("--replicas");
                               o->dir = clusterDir(o->dir);
                               return clusterUp(*o);
                           });
        *given = &f;
        f.option("--dir", o->dir, "Folder of the cluster (default: SKUA_DIR, or ~/.local/share/skua/default)");
        f.option("--disks", o->disks, "Number of disks; each has its own process and failure domain");
        f.option("--shards", o->shards, "Number of metadata shards; `skua admin add-shards` adds more later");
        f.option("--replicas", o->replicas, "Number of copies of the metadata, 1 to 7; cannot be changed later");
        f.repeated("--set", o->set,
                   "NAME=VALUE: capacity=20G (of each disk), retention=1h (of past versions), dead_after=30s, "
                   "dead_domains_per_hour=2, reservation=1h, log_level=debug");
        f.repeated("--disk", o->disk, "Use this folder as a disk, instead of one in --dir");
        f.option("--mount", o->mount, "Also mount the file system on this directory");
        f.flag("--s3", o->s3, "Also start an S3 gateway, from now on, and print the variables for the AWS tools");
    }
    {
        auto o = std::make_shared<AddDiskOptions>();
        Flags& f = all.add("cluster add-disk", "Adds a disk to a running cluster on this machine",
                           "skua cluster add-disk /mnt/ssd/skua", [o] { return clusterAddDisk(*o); });
        f.positional("PATH", o->path, "An empty folder on the disk; without it, the disk is a folder of the cluster", false);
        f.option("--dir", o->dir, "Folder of the cluster");
        f.option("--capacity", o->capacity,
                 "How much of it to use, as 20G (default: as much as other disks of the cluster have)");
    }
    struct Dir {
        std::string dir, name;
        std::vector<std::string> names;
        bool force = false, json = false, follow = false;
        u64 lines = 20;
    };
    auto o = std::make_shared<Dir>();
    const auto add = [&](const char* name, const char* help, const char* example, auto run) -> Flags& {
        Flags& f = all.add(name, help, example, [o, run] {
            auto cluster = existingCluster(clusterDir(o->dir));
            return cluster ? run(*cluster) : fail(cluster.error().detail);
        });
        f.option("--dir", o->dir, "Folder of the cluster");
        return f;
    };
    add("cluster down", "Stops the cluster; its data stays", "skua cluster down", [o](LocalCluster& c) {
        return clusterDown(c, clusterDir(o->dir), o->force);
    }).flag("--force", o->force, "Unmount even if programs use the mount");
    add("cluster status", "Lists the processes, and which of them have ended", "skua cluster status", [o](LocalCluster& c) {
        return status(c, o->json);
    }).flag("--json", o->json, "Print JSON");
    add("cluster kill", "Ends a process with kill -9, to try what happens", "skua cluster kill blocks-3", [o](LocalCluster& c) {
        return killOne(c, o->name);
    }).positional("NAME", o->name, "As in `cluster status`");
    add("cluster start", "Starts processes that have ended", "skua cluster start blocks-3", [o](LocalCluster& c) {
        return clusterStart(c, o->names);
    }).positional("NAME", o->names, "As in `cluster status`");
    Flags& f = add("cluster logs", "Shows the last lines of a process's log", "skua cluster logs -f shard-0",
                   [o](LocalCluster& c) { return logs(c, o->name, o->follow, o->lines); });
    f.positional("NAME", o->name, "As in `cluster status`");
    f.flag("-f,--follow", o->follow, "Keep showing new lines");
    f.option("-n,--lines", o->lines, "Number of lines");
}

} // namespace skua::cli
