// The `cluster` commands: up, add-disk, down, status, kill, start and logs. client/local does the work.
#include <fmt/format.h>
#include <unistd.h>
#include <filesystem>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/local/control.h"
#include "client/local/disks.h"
#include "client/local/mounts.h"
#include "client/local/up.h"

namespace skua::cli {

namespace {

using local::LocalCluster;

struct ClusterFlags {
    std::string dir, name, path, capacity;
    std::vector<std::string> names;
    bool force = false, json = false, follow = false;
    u64 lines = 20;
};

void printServing(const local::Serving& serving, const local::UpOptions& o) {
    const std::string& dir = serving.cluster.dir();
    const bool usual = dir == defaultClusterFolder();
    print(fmt::format("the cluster works: {} disks, in {}\n", serving.disks, dir));
    print(usual ? "  skua status\n" : "  export SKUA_CONFIG=" + shellQuoted(serving.cluster.configPath()) + "\n");
    print("  skua cp -r /usr/share/common-licenses skua:/first\n");
    if (o.mount.empty()) print("  mkdir -p ~/skua && skua mount ~/skua\n");
    else print("  ls -l " + shellQuoted(local::absolutePoint(o.mount)) + "    # mounted there\n");
    print("  skua cluster down" + (usual ? "" : " --dir " + shellQuoted(dir)) + "\n");
    if (o.s3) print("for S3 clients:\n" + serving.s3_variables);
}

// Returns why `point` is no directory, or else nothing. Mounting reports every other obstacle.
std::string missingMountPoint(const std::string& point) {
    if (!local::mountedType(point).empty()) return {}; // A mount may not answer until its servers run.
    std::error_code ec;
    const std::filesystem::file_status status = std::filesystem::symlink_status(point, ec); // A link may lead to a mount.
    if (ec == std::errc::no_such_file_or_directory)
        return fmt::format("{0}: {1}; create it with mkdir -p {0}", point, ec.message());
    return std::filesystem::is_regular_file(status) ? point + " is not a directory" : "";
}

Result<int> up(local::UpOptions o, const std::vector<std::string>& settings, const Commands& all) {
    o.disks_given = all.given("--disks");
    o.shards_given = all.given("--shards");
    o.replicas_given = all.given("--replicas");
    o.dir = local::clusterDir(o.dir);
    if (o.replicas < 1 || o.replicas > 7) return usage("--replicas takes 1 to 7");
    if (o.shards < 1 || o.shards > 4096) return usage("--shards takes 1 to 4096");
    if (!o.disk_folders.empty()) o.disks = o.disk_folders.size();
    for (std::string& disk : o.disk_folders) { // its process runs elsewhere
        std::error_code ec;
        if (!std::filesystem::is_directory(disk, ec))
            return fail(disk + " is not a directory; create it on the disk you want to use");
        disk = std::filesystem::canonical(disk, ec).string();
    }
    if (o.disks < 1 || o.disks > local::kMostDisks) return usage("--disks takes 1 to 64");
    TRY(o.settings, local::parseSettings(settings));
    if (o.settings.capacity) TRY_OK(local::checkCapacity(o));
    if (!o.mount.empty())
        if (const std::string why = missingMountPoint(local::absolutePoint(o.mount)); !why.empty()) return fail(why);
    const auto serving = local::bringUp(o, {printProgress, printWarning});
    if (serving) printServing(*serving, o);
    else fail(serving.error().detail);
    if (const LocalCluster cluster(o.dir); serving.code() == Code::Expired)
        for (const auto& name : cluster.names())
            if (!cluster.running(name)) printProgress("  " + name + " has ended: " + cluster.lastLogLine(name));
    return serving ? kFine : kFailed;
}

Result<int> addDisk(const ClusterFlags& o) {
    const auto capacity = parseBytes(o.capacity.empty() ? "0" : o.capacity);
    if (!capacity) return usage("--capacity: " + capacity.error().detail);
    TRY(const LocalCluster cluster, local::existingCluster(o.dir));
    TRY(const local::AddedDisk disk, local::addDisk(cluster, o.path, *capacity, printWarning));
    print(fmt::format("disk {} of {} was added, in {}; new files use it\n", disk.id, disk.server, disk.folder));
    return kFine;
}

// It prints only at the end, because a closed pipe ends this program.
Result<int> down(const ClusterFlags& o) {
    int code = kFine;
    TRY(const local::Stopped stopped, local::bringDown(o.dir, o.force, [&](const std::string& why) { code = fail(why); }));
    for (const std::string& point : stopped.unmounted) print("Unmounted " + point + ".\n");
    for (const std::string& point : stopped.outlived)
        print("Stopped the driver of " + point +
              ", which has committed all changes. Copies of the mount, such as in another mount namespace, no longer work.\n");
    print(stopped.servers ? "Stopped " + admin::counted(stopped.servers, "server") + ".\n" : "No server was running.\n");
    return code;
}

Result<int> listProcesses(const ClusterFlags& o) {
    TRY(const LocalCluster cluster, local::existingCluster(o.dir));
    nlohmann::json out = nlohmann::json::array();
    int code = kFine;
    for (const auto& name : cluster.names()) {
        const auto pid = cluster.running(name);
        const auto ending = pid ? std::nullopt : cluster.pidOf(name); // its locks and port may be held yet
        if (!pid) code = kFailed;
        out.push_back({{"name", name}, {"running", pid.has_value()}, {"ending", ending.has_value()}});
        if (pid) out.back()["pid"] = *pid;
        else out.back()["last_log_line"] = cluster.lastLogLine(name);
        if (o.json) continue;
        if (pid) print(fmt::format("{}  running  pid {}\n", name, *pid));
        else if (ending) print(fmt::format("{}  ending  pid {}\n", name, *ending));
        else print(name + "  ended  " + cluster.lastLogLine(name) + "\n");
    }
    if (o.json) print(out);
    return code;
}

Result<int> killOne(const ClusterFlags& o) {
    TRY(const LocalCluster cluster, local::existingCluster(o.dir));
    TRY_OK(local::killProcess(cluster, o.name));
    return kFine;
}

Result<int> startSome(const ClusterFlags& o) {
    TRY(const LocalCluster cluster, local::existingCluster(o.dir));
    int code = kFine;
    const auto report = [&](const std::string& name, const Result<local::Started>& one) {
        if (one) print(fmt::format("{}  {}  pid {}\n", name, one->already ? "already running" : "started", one->pid));
        else code = fail(one.error().detail);
    };
    local::startProcesses(cluster, o.names, report, printWarning);
    return code;
}

Result<int> logs(const ClusterFlags& o) {
    TRY(const LocalCluster cluster, local::existingCluster(o.dir));
    TRY_OK(cluster.commandOf(o.name));
    host::Command tail{"tail", "-n", std::to_string(o.lines), cluster.logPath(o.name)};
    if (o.follow) tail.insert(tail.end() - 1, "-F");
    ::execvp("tail", host::pointersTo(tail).data());
    return fail("tail cannot be run");
}

void addUp(Commands& all) {
    auto o = std::make_shared<local::UpOptions>();
    auto settings = std::make_shared<std::vector<std::string>>();
    Flags& f = all.add("cluster up", "Starts a cluster on this machine, and waits until it works; can be repeated",
                       "skua cluster up --disks 8 --mount ~/skua", [&all, o, settings] { return up(*o, *settings, all); });
    f.option("--dir", o->dir, "Folder of the cluster (default: SKUA_DIR, or ~/.local/share/skua/default)");
    f.option("--disks", o->disks, "Number of disks; each has its own process and failure domain");
    f.option("--shards", o->shards, "Number of metadata shards; `skua admin add-shards` adds more later");
    f.option("--replicas", o->replicas, "Number of copies of the metadata, 1 to 7; cannot be changed later");
    f.repeated("--set", *settings,
               "NAME=VALUE: capacity=20G (of each disk), retention=1h (of past versions), dead_after=30s, "
               "dead_domains_per_hour=2, reservation=1h, log_level=debug");
    f.repeated("--disk", o->disk_folders, "Use this folder as a disk, instead of one in --dir");
    f.option("--mount", o->mount, "Also mount the file system on this directory");
    f.flag("--s3", o->s3, "Also start an S3 gateway, from now on, and print the variables for the AWS tools");
}

} // namespace

void addCluster(Commands& all) {
    addUp(all);
    auto o = std::make_shared<ClusterFlags>();
    const auto command = [o](auto run) {
        return [o, run] {
            o->dir = local::clusterDir(o->dir);
            const Result<int> code = run(*o);
            return code ? *code : fail(code.error().detail);
        };
    };
    Flags& disk = all.add("cluster add-disk", "Adds a disk to a running cluster on this machine",
                          "skua cluster add-disk /mnt/ssd/skua", command(addDisk));
    disk.positional("PATH", o->path, "An empty folder on the disk; without it, the disk is a folder of the cluster", false);
    disk.option("--dir", o->dir, "Folder of the cluster");
    disk.option("--capacity", o->capacity, "How much of it to use, as 20G (default: as much as other disks of the cluster have)");
    const auto add = [&](const char* name, const char* help, const char* example, auto run) -> Flags& {
        Flags& f = all.add(name, help, example, command(run));
        f.option("--dir", o->dir, "Folder of the cluster");
        return f;
    };
    add("cluster down", "Stops the cluster; its data stays", "skua cluster down", down)
        .flag("--force", o->force, "Unmount even if programs use the mount");
    add("cluster status", "Lists the processes, and which of them have ended", "skua cluster status", listProcesses)
        .flag("--json", o->json, "Print JSON");
    add("cluster kill", "Ends a process with kill -9, to try what happens", "skua cluster kill blocks-3", killOne)
        .positional("NAME", o->name, "As in `cluster status`");
    add("cluster start", "Starts processes that have ended", "skua cluster start blocks-3", startSome)
        .positional("NAME", o->names, "As in `cluster status`");
    Flags& f = add("cluster logs", "Shows the last lines of a process's log", "skua cluster logs -f shard-0", logs);
    f.positional("NAME", o->name, "As in `cluster status`");
    f.flag("-f,--follow", o->follow, "Keep showing new lines");
    f.option("-n,--lines", o->lines, "Number of lines");
}

} // namespace skua::cli
