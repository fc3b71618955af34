#include "client/local/disks.h"

#include <fmt/format.h>
#include <signal.h>
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <thread>
#include "client/admin/status/activity.h"
#include "client/host/files.h"
#include "client/local/folder.h"
#include "client/setup/server_env.h"
#include "core/base/config.h"
#include "core/base/durable.h"

namespace skua::local {

namespace fs = std::filesystem;

namespace {

constexpr int kPatienceTurns = 1200; // of 50 ms, until the registry knows a new disk

// What the others have, if there is room for that.
u64 usualCapacity(const LocalCluster& cluster, u64 disks, const std::string& folder) {
    u64 usual = 0;
    for (u64 i = 0; i < disks; i++) {
        const auto format = Config::load(cluster.path(fmt::format("blocks-{}/disk0/FORMAT", i)));
        if (format) usual = std::max<u64>(usual, std::strtoull(format->stored("capacity").c_str(), nullptr, 10));
    }
    const u64 room = host::freeBytes(folder) / 10 * 9;
    return folder == cluster.dir() && usual > 0 ? std::min(usual, room) : room;
}

// A folder that was formatted for something else, or that the registry knows already, is never taken for a new disk.
Result<> mayBecome(const LocalCluster& cluster, const NewDisk& disk) {
    std::error_code ec;
    if (!fs::exists(disk.folder + "/FORMAT", ec)) return Ok{};
    TRY(const Config format, Config::load(disk.folder + "/FORMAT"));
    TRY(const Config config, Config::load(cluster.configPath()));
    if (format.stored("cluster") != config.stored("cluster"))
        return Error(Code::Invalid, disk.folder + " has data of another cluster; use an empty folder");
    if (format.stored("service") == "0" || cluster.commandOf(disk.server)) return Ok{};
    return Error(Code::Invalid, disk.folder + " was a disk of this cluster before; empty it to use it as a new one");
}

// The folders of this machine's servers, from the options that `skua setup` or a local cluster has stored.
std::vector<std::string> serverFolders(const std::string& config) {
    if (config.empty()) return {};
    const LocalCluster here = LocalCluster::of(fs::absolute(config));
    std::vector<std::string> folders =
        setup::ServerEnv::parse(host::readWhole(here.path("server.env"))).list(setup::Service::kBlocks, "--dir");
    for (const std::string& name : here.names())
        std::ranges::copy(splitList(here.optionOf(name, "--dir")), std::back_inserter(folders));
    return folders;
}

// The number follows the last one. What an interrupted command made of this disk is used.
Result<u64> nextDiskNumber(const LocalCluster& cluster) {
    TRY(const Config config, explained(Config::load(cluster.configPath())));
    TRY(u64 number, config.count("disks"));
    TRY_OK(checkCounts(cluster, config));
    if (number == 0) return wholeError(Code::Invalid, config.file() + ": `disks` is missing; `skua cluster up` writes it again");
    while (cluster.retired(fmt::format("blocks-{}", number))) number++; // a removed disk's number is not used again
    if (number < kMostDisks) return number;
    return Error(Code::TooLarge, fmt::format("a cluster on one machine has at most {} disks", kMostDisks));
}

Result<AddedDisk> waitForDisk(const LocalCluster& cluster, const NewDisk& disk, const Tell& warn) {
    TRY(const auto process, admin::connect(cluster.configPath(), warn));
    client::Cluster& known = process->client().cluster;
    for (int i = 0; i < kPatienceTurns && cluster.running(disk.server); i++) {
        const Result<> fresh = process->run(known.refresh());
        if (const auto served = admin::disksNamed(known.map(), disk.server); fresh && served)
            for (const admin::NamedDisk& one : *served)
                if (admin::responds(known, one.row.id)) return AddedDisk{one.row.id.value, disk.server, disk.folder};
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    return wholeError(Code::Unavailable, disk.server + " does not serve its disk: " + cluster.lastLogLine(disk.server));
}

} // namespace

Result<LocalProcess> makeDisk(const LocalCluster& cluster, const NewDisk& disk) {
    TRY(const std::string program, host::findProgram("skua-blocks"));
    TRY(const Config config, Config::load(cluster.configPath()));
    std::error_code ec;
    if (!fs::exists(disk.folder + "/FORMAT", ec)) {
        if (disk.folder.starts_with(cluster.dir() + "/"))
            for (const std::string& folder : {cluster.path(disk.server), disk.folder}) TRY_OK(durable::makeFolders(folder));
        const std::string id = config.stored("cluster"), capacity = std::to_string(disk.capacity);
        const auto ran = host::runProgram({program, "format", "--cluster", id, "--capacity", capacity, disk.folder},
                                          {.to_file = {1, 2}, .file = cluster.logPath(disk.server)});
        if (!ran || ran->code != 0)
            return Error(Code::Io, disk.folder + " cannot be formatted: " + cluster.lastLogLine(disk.server));
    }
    host::Command options{"--name", disk.server, "--domain", disk.server, "--dir", disk.folder, "--log-level", disk.log_level};
    // `--set reservation`: the space of what was never committed is to be free soon.
    if (!config.stored("reservation").empty()) options.insert(options.end(), {"--unclaimed-hours", "0"});
    return cluster.daemon(disk.server, program, options);
}

Result<AddedDisk> addDisk(const LocalCluster& cluster, const std::string& folder, u64 capacity, const Tell& warn) {
    TRY_OK(cluster.lock());
    const auto names = cluster.names();
    if (std::ranges::none_of(names, [&](const std::string& n) { return n.starts_with("registry-") && cluster.running(n); }))
        return wholeError(Code::Unavailable, "the cluster in " + cluster.dir() + " does not run; `skua cluster up` starts it");
    TRY(const u64 number, nextDiskNumber(cluster));
    NewDisk disk;
    disk.server = fmt::format("blocks-{}", number);
    disk.folder = cluster.path(disk.server + "/disk0");
    if (!folder.empty()) {
        std::error_code ec;
        if (!fs::is_directory(folder, ec))
            return wholeError(Code::NotDirectory, folder + " is not a directory; create it on the disk that you want to use");
        disk.folder = fs::canonical(folder, ec).string();
        for (const std::string& name : names)
            if (name != disk.server && cluster.optionOf(name, "--dir") == disk.folder)
                return wholeError(Code::Exists, disk.folder + " is the disk of " + name + " already");
    }
    TRY_OK(mayBecome(cluster, disk));
    disk.capacity = capacity ? capacity : usualCapacity(cluster, number, folder.empty() ? cluster.dir() : disk.folder);
    disk.log_level = cluster.optionOf("blocks-0", "--log-level");
    if (disk.log_level.empty()) disk.log_level = "info";
    TRY(const LocalProcess server, makeDisk(cluster, disk));
    TRY_OK(explained(cluster.rememberCommand(server)));
    TRY_OK(explained(cluster.configure("disks", std::to_string(number + 1))));
    TRY_OK(cluster.serve(server));
    return waitForDisk(cluster, disk, warn);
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
    const LocalCluster cluster = LocalCluster::of(fs::absolute(config));
    const auto command = cluster.commandOf(server);
    if (!command) return std::string();
    if (cluster.signal(server, SIGTERM) && !cluster.waitGone(server, kSignalMs)) {
        TRY_OK(cluster.signal(server, SIGKILL));
        (void)cluster.waitGone(server, kSignalMs);
    }
    TRY_OK(cluster.retire(server));
    return fmt::format("{} has ended, and `skua cluster up` does not start it again; its folder {} can be deleted", server,
                       valueAfter(*command, "--dir"));
}

} // namespace skua::local
