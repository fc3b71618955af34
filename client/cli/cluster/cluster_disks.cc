#include "client/cli/cluster/cluster_disks.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <spawn.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <thread>
#include "client/admin/status/activity.h"
#include "client/admin/status/startup.h"
#include "client/cli/cluster/cluster_folder.h"
#include "client/cli/setup/server_env.h"
#include "core/base/config.h"
#include "core/base/durable.h"

namespace skua::cli {

namespace fs = std::filesystem;

namespace {

constexpr u64 kMostDisks = 64;
constexpr int kPatienceTurns = 1200; // of 50 ms, until the registry knows a new disk
constexpr u64 kEndMs = 10'000;

// Runs a program to its end, its output in `log`. Paths may have any byte: no shell.
bool runToItsEnd(const std::vector<std::string>& command, const std::string& log) {
    const std::vector<char*> words = pointersTo(command);
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_addopen(&files, 1, log.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0600);
    posix_spawn_file_actions_adddup2(&files, 1, 2);
    pid_t pid = -1;
    const int spawned = posix_spawn(&pid, words[0], &files, nullptr, words.data(), environ);
    posix_spawn_file_actions_destroy(&files);
    int status = 0;
    if (spawned != 0) return false;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR) return false;
    return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

// What the others have, if there is room for that.
u64 usualCapacity(const LocalCluster& cluster, u64 disks, const std::string& folder) {
    u64 usual = 0;
    for (u64 i = 0; i < disks; i++) {
        const auto format = Config::load(cluster.path(fmt::format("blocks-{}/disk0/FORMAT", i)));
        if (format) usual = std::max<u64>(usual, std::strtoull(format->stored("capacity").c_str(), nullptr, 10));
    }
    const u64 room = freeBytes(folder) / 10 * 9;
    return folder == cluster.dir() && usual > 0 ? std::min(usual, room) : room;
}

// A folder that was formatted for something else, or that the registry knows already, is never taken for a new disk.
Result<> mayBecome(const LocalCluster& cluster, const NewLocalDisk& disk) {
    std::error_code ec;
    if (!fs::exists(disk.folder + "/FORMAT", ec)) return Ok{};
    TRY(const Config format, Config::load(disk.folder + "/FORMAT"));
    TRY(const Config config, Config::load(cluster.configPath()));
    if (format.stored("cluster") != config.stored("cluster"))
        return Error(Code::Invalid, disk.folder + " has data of another cluster; use an empty folder");
    if (format.stored("service") == "0" || cluster.commandOf(disk.server)) return Ok{};
    return Error(Code::Invalid, disk.folder + " was a disk of this cluster before; empty it to use it as a new one");
}

// None: no server has the folder.
std::string serverOf(const LocalCluster& cluster, const std::string& folder) {
    for (const std::string& name : cluster.names())
        if (const auto command = cluster.commandOf(name); command && valueAfter(*command, "--dir") == folder) return name;
    return {};
}

// The folders of this machine's servers, from the options that `skua setup` or a local cluster has stored.
std::vector<std::string> serverFolders(const std::string& config) {
    if (config.empty()) return {};
    const LocalCluster here(std::filesystem::absolute(config).parent_path().string());
    std::vector<std::string> words;
    for (const std::string& name : here.names())
        if (const auto command = here.commandOf(name)) words.insert(words.end(), command->begin(), command->end());
    std::vector<std::string> folders = ServerEnv::parse(readWhole(here.path("server.env"))).list(Service::kBlocks, "--dir");
    for (std::size_t i = 1; i < words.size(); i++)
        if (words[i - 1] == "--dir") std::ranges::copy(splitList(words[i]), std::back_inserter(folders));
    return folders;
}

int waitForDisk(client::Process& process, const LocalCluster& cluster, const std::string& server, const std::string& folder) {
    for (int i = 0; i < kPatienceTurns && cluster.running(server); i++) {
        if (const auto disk = process.run(admin::servedDiskOf(process.client(), server))) {
            print(fmt::format("disk {} of {} was added, in {}; new files use it\n", *disk, server, folder));
            return kFine;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    return fail(fmt::format("{} does not serve its disk: {}", server, cluster.lastLogLine(server)));
}

} // namespace

u64 freeBytes(const std::string& path) {
    struct statvfs v;
    return statvfs(path.c_str(), &v) == 0 ? static_cast<u64>(v.f_bavail) * v.f_frsize : 0;
}

Result<std::vector<std::string>> makeDisk(const LocalCluster& cluster, const NewLocalDisk& disk) {
    TRY(const std::string program, findProgram("skua-blocks"));
    const std::string log = cluster.logPath(disk.server);
    TRY(const Config config, Config::load(cluster.configPath()));
    std::error_code ec;
    if (!fs::exists(disk.folder + "/FORMAT", ec)) {
        if (disk.folder.starts_with(cluster.dir() + "/"))
            for (const std::string& folder : {cluster.path(disk.server), disk.folder}) TRY_OK(durable::makeFolders(folder));
        if (!runToItsEnd({program, "format", "--cluster", config.stored("cluster"), "--capacity", std::to_string(disk.capacity),
                          disk.folder},
                         log))
            return Error(Code::Io, disk.folder + " cannot be formatted: " + cluster.lastLogLine(disk.server));
    }
    std::vector<std::string> command{program,
                                     "--config",
                                     cluster.configPath(),
                                     "--name",
                                     disk.server,
                                     "--domain",
                                     disk.server,
                                     "--dir",
                                     disk.folder,
                                     "--listen",
                                     "127.0.0.1:0",
                                     "--address-file",
                                     cluster.addressPath(disk.server),
                                     "--log",
                                     log,
                                     "--log-level",
                                     disk.log_level};
    // `--set reservation`: the space of what was never committed is to be free soon.
    if (!config.stored("reservation").empty()) command.insert(command.end(), {"--unclaimed-hours", "0"});
    return command;
}

int clusterAddDisk(AddDiskOptions o) {
    u64 capacity = 0;
    if (!o.capacity.empty()) {
        const auto bytes = parseBytes(o.capacity);
        if (!bytes) return usage("--capacity: " + bytes.error().detail);
        capacity = *bytes;
    }
    auto cluster = existingCluster(clusterDir(o.dir));
    if (!cluster) return fail(cluster.error().detail);
    if (auto locked = cluster->lock(); !locked) return fail(locked.error().detail);
    const auto names = cluster->names();
    if (std::ranges::none_of(names, [&](const std::string& n) { return n.starts_with("registry-") && cluster->running(n); }))
        return fail("the cluster in " + cluster->dir() + " does not run; `skua cluster up` starts it");
    const auto config = Config::load(cluster->configPath());
    if (!config) return fail(config.error());
    const auto listed = config->count("disks");
    if (!listed) return fail(listed.error().detail);
    if (auto same = checkCounts(*cluster, *config); !same) return fail(same.error().detail);
    if (*listed == 0) return fail(config->file() + ": `disks` is missing; `skua cluster up` writes it again");
    u64 disks = *listed;
    while (cluster->retired(fmt::format("blocks-{}", disks))) disks++; // a removed disk's number is not used again
    if (disks >= kMostDisks) return fail(fmt::format("a cluster on one machine has at most {} disks", kMostDisks));

    // The number follows the last one. What an interrupted command made of this disk is used.
    NewLocalDisk disk;
    disk.server = fmt::format("blocks-{}", disks);
    disk.folder = cluster->path(disk.server + "/disk0");
    if (!o.path.empty()) {
        std::error_code ec;
        if (!fs::is_directory(o.path, ec))
            return fail(o.path + " is not a directory; create it on the disk that you want to use");
        disk.folder = fs::canonical(o.path, ec).string();
        if (const std::string user = serverOf(*cluster, disk.folder); !user.empty() && user != disk.server)
            return fail(disk.folder + " is the disk of " + user + " already");
    }
    if (auto may = mayBecome(*cluster, disk); !may) return fail(may.error().detail);
    disk.capacity = capacity ? capacity : usualCapacity(*cluster, disks, o.path.empty() ? cluster->dir() : disk.folder);
    const auto other = cluster->commandOf("blocks-0");
    disk.log_level = other ? valueAfter(*other, "--log-level") : std::string();
    if (disk.log_level.empty()) disk.log_level = "info";
    const auto command = makeDisk(*cluster, disk);
    if (!command) return fail(command.error().detail);
    if (auto known = cluster->rememberCommand({disk.server, *command}); !known) return fail(known.error());
    if (auto counted = cluster->configure("disks", std::to_string(disks + 1)); !counted) return fail(counted.error());
    if (auto served = cluster->serve({disk.server, *command}); !served) return fail(served.error().detail);
    return withProcess({cluster->configPath()},
                       [&](client::Process& process) { return waitForDisk(process, *cluster, disk.server, disk.folder); });
}

std::map<u32, std::string> diskFolders(client::Process& process) {
    client::Cluster& cluster = process.client().cluster;
    admin::DiskInfos infos;
    (void)process.run(admin::askDiskInfos(process.pool(), cluster, infos));
    std::map<u32, std::string> folders;
    for (const auto& [id, info] : infos) folders[id] = info.path;
    if (std::ranges::all_of(cluster.map().disks, [&](const auto& disk) { return folders.contains(disk.id.value); }))
        return folders;
    for (const std::string& folder : serverFolders(process.config().file())) {
        if (std::ranges::any_of(folders, [&](const auto& known) { return known.second == folder; })) continue;
        const auto format = Config::load(folder + "/FORMAT");
        if (!format || format->stored("service").empty() || format->stored("cluster") != toHex(cluster.map().cluster.value))
            continue;
        folders.emplace(static_cast<u32>(std::strtoul(format->stored("service").c_str(), nullptr, 10)), folder);
    }
    return folders;
}

Result<std::string> retireServer(const std::string& config, const std::string& server) {
    LocalCluster cluster(fs::absolute(config).parent_path().string());
    const auto command = cluster.commandOf(server);
    if (!command) return std::string();
    if (cluster.signal(server, SIGTERM) && !cluster.waitGone(server, kEndMs)) {
        TRY_OK(cluster.signal(server, SIGKILL));
        (void)cluster.waitGone(server, kEndMs);
    }
    TRY_OK(cluster.retire(server));
    return fmt::format("{} has ended, and `skua cluster up` does not start it again; its folder {} can be deleted", server,
                       valueAfter(*command, "--dir"));
}

} // namespace skua::cli
