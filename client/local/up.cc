#include "client/local/up.h"

#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include <thread>
#include "client/admin/key_work.h"
#include "client/host/files.h"
#include "client/local/disks.h"
#include "client/local/mounts.h"
#include "client/setup/plan.h"
#include "core/base/durable.h"
#include "core/base/log.h"
#include "core/base/spelling.h"
#include "core/base/values.h"

namespace skua::local {

namespace fs = std::filesystem;

namespace {

constexpr u64 kTurnsASecond = 20, kServingTurns = 60 * kTurnsASecond, kAsideTurns = 5 * kTurnsASecond;
constexpr const char* kGatewayKey = "s3";

// The longest part of a path that is there.
std::string existingPart(const std::string& path) {
    std::error_code ec;
    fs::path at = fs::absolute(path, ec).lexically_normal();
    while (at.has_relative_path() && !fs::exists(at, ec)) at = at.parent_path();
    return at.string();
}

// Returns the value as it was understood, with its unit.
Result<std::string> takeSetting(Settings& s, const std::string& name, const std::string& value) {
    if (name == "capacity") {
        TRY(s.capacity, parseBytes(value));
        if (s.capacity < setup::kLeastCapacity)
            return Error(Code::Invalid, "a disk must have at least " + client::humanBytes(setup::kLeastCapacity));
        return bytesText(s.capacity);
    }
    if (name == "retention") {
        TRY(const u64 seconds, parseWhole(value, kInSeconds));
        s.retention = std::max<u64>(1, seconds); // the registry takes 0 for its default
        return durationText(s.retention * kSecond);
    }
    if (name == "dead_after") {
        TRY(s.dead_after, parseWhole(value, kInSeconds));
        if (s.dead_after < 5) return Error(Code::Invalid, "at least 5s, because restarts take some");
        return durationText(s.dead_after * kSecond);
    }
    if (name == "dead_domains_per_hour") {
        TRY(s.most_dead, parseCount(value, 1, 1'000'000));
        return std::to_string(s.most_dead);
    }
    if (name == "reservation") {
        TRY(s.reservation, parseWhole(value, kInSeconds));
        if (s.reservation < shard::kShortestReservation || s.reservation > 3600)
            return Error(Code::Invalid, "from 30s to 1h, because clients extend it while they write");
        return durationText(s.reservation * kSecond);
    }
    if (name == "log_level") {
        TRY_OK(log::levelOf(value));
        return s.log_level = value;
    }
    const std::string hint =
        didYouMean(name, {"capacity", "retention", "dead_after", "dead_domains_per_hour", "reservation", "log_level"});
    if (!hint.empty()) return Error(Code::Invalid, "unknown setting" + hint);
    return Error(Code::Invalid,
                 "unknown setting; use capacity=BYTES (of each disk), retention=TIME, dead_after=TIME, dead_domains_per_hour=N, "
                 "reservation=TIME or log_level=LEVEL");
}

// Brings the folder into order, and replaces the counts in `o` by those that the cluster has. False: it does not know its shards.
Result<bool> prepareFolder(const LocalCluster& cluster, UpOptions& o, const Tell& tell) {
    TRY_OK(moveIn(cluster, o.disk_folders));
    TRY_OK(makeWhole(cluster, o));
    const bool there = cluster.commandOf("blocks-0").has_value();
    for (const std::string& one : o.settings.understood)
        tell(there ? "--set " + one + " is only for a new cluster; this one keeps its settings" : "setting " + one);
    if (o.settings.reservation && !there) TRY_OK(cluster.configure("reservation", std::to_string(o.settings.reservation)));
    TRY(const Config config, Config::load(cluster.configPath()));
    TRY(const u64 disks, config.count("disks"));
    TRY(const u64 shards, config.count("shards"));
    TRY(u64 replicas, config.count("replicas"));
    replicas = std::max<u64>(1, replicas);
    if (o.disks_given && disks && o.disks != disks)
        tell(fmt::format("this cluster has {} disks; --disks is only for a new cluster", disks));
    if (o.shards_given && shards && o.shards != shards)
        tell(fmt::format("this cluster was made with {} shards; --shards is only for a new cluster", shards));
    if (o.replicas_given && o.replicas != replicas)
        tell(fmt::format("this cluster has --replicas {}; the option is only for a new cluster", replicas));
    o.replicas = replicas;
    if (disks) o.disks = disks;
    if (shards) o.shards = shards;
    return shards != 0;
}

LocalProcess metadataServer(const LocalCluster& cluster, const UpOptions& o, const std::string& role, u64 number) {
    const std::string name = fmt::format("{}-{}", role, number);
    if (const auto before = cluster.commandOf(name)) return {name, *before};
    host::Command options{"--name", name, "--dir", cluster.path(name), "--log-level", o.settings.log_level};
    const auto add = [&](const char* flag, u64 value) {
        if (value) options.insert(options.end(), {flag, std::to_string(value)});
    };
    if (name == "registry-0") { // makes the registry's group, once
        options.insert(options.end(), {"--format", "--local"});
        add("--shards", o.shards);
        add("--domains", o.disks);
        add("--replicas", o.replicas);
        add("--retention", o.settings.retention);
    }
    if (role == "registry") {
        add("--dead-after", o.settings.dead_after);
        add("--dead-domains-per-hour", o.settings.most_dead);
    }
    return cluster.daemon(name, "skua-" + role, options);
}

// A new disk in the cluster's folder gets `share` bytes, unless the settings have a capacity.
Result<LocalProcess> blockServer(const LocalCluster& cluster, const UpOptions& o, u64 number, u64 share) {
    const std::string name = fmt::format("blocks-{}", number);
    if (const auto before = cluster.commandOf(name)) return LocalProcess{name, *before};
    const bool outside = number < o.disk_folders.size();
    const std::string folder = outside ? o.disk_folders[number] : cluster.path(name + "/disk0");
    if (!outside && !fs::exists(folder) && fs::exists(cluster.runPath(name, ".cmd")))
        return wholeError(
            Code::NotFound,
            fmt::format("the disk of {} is not in {}; name all disks with --disk, in their original order", name, cluster.dir()));
    const u64 capacity = o.settings.capacity ? o.settings.capacity : outside ? host::freeBytes(folder) / 10 * 9 : share;
    return makeDisk(cluster, {name, folder, capacity, o.settings.log_level});
}

// Returns the number of disks, without those that were removed.
Result<u64> startServers(const LocalCluster& cluster, const UpOptions& o, const Tell& tell) {
    for (const char* name : {"skua-registry", "skua-cdc", "skua-shard", "skua-blocks"})
        TRY_OK(explained(host::findProgram(name)));
    std::string started;
    u64 ran = 0, disks = 0;
    const auto serve = [&](const LocalProcess& process) -> Result<> {
        TRY(const Started one, cluster.serve(process));
        if (one.already) ran++;
        else started += " " + process.name;
        return Ok{};
    };
    for (const char* role : {"registry", "cdc", "shard"})
        for (u64 i = 0; i < o.replicas; i++) TRY_OK(serve(metadataServer(cluster, o, role, i)));
    const u64 share = host::freeBytes(cluster.dir()) / std::max<u64>(1, o.disks) / 10 * 9;
    for (u64 i = 0; i < o.disks; i++) {
        if (cluster.retired(fmt::format("blocks-{}", i))) continue;
        TRY(const LocalProcess server, blockServer(cluster, o, i, share));
        TRY_OK(serve(server));
        disks++;
    }
    if (ran && !started.empty()) tell(fmt::format("started{}; {} other processes were running", started, ran));
    return disks;
}

struct Readiness {
    std::string missing = "the registry"; // "2 of 8 disks"; empty: nothing
    std::string aside{};                  // ids of the disks that are there, but that an administrator keeps out of use
    bool removed = false;                 // servers run whose disk was removed, or is not registered yet
};
// Asks the registry whether all groups are formatted and led and `disks` disks are up, and then reads the root directory.
// `seen` is unchanged if the registry does not answer.
Task<Result<>> lookAtReadiness(client::Client& client, u64 disks, Readiness& seen) {
    CO_TRY_OK(co_await client.cluster.refresh());
    const auto& map = client.cluster.map();
    const admin::Hints& hints = client.cluster.serverHints();
    seen = {.missing = ""};
    u64 formatted = 0, led = 0, there = 0, bare = 0;
    for (const auto& group : map.groups) formatted += group.formatted;
    for (const auto& [_, hint] : hints) led += hint.up ? hint.leads.size() : 0;
    for (const auto& [id, service] : client.cluster.services()) {
        // For its first seconds, a registry calls disks up whose server it has not heard from.
        there += admin::hintIfUp(hints, service.server) && service.up && service.state == registry::DiskState::kUp;
        if (service.state == registry::DiskState::kUp || (!service.up && service.state == registry::DiskState::kDead)) continue;
        there++;
        seen.aside += (seen.aside.empty() ? "" : ", ") + std::to_string(id);
    }
    for (const auto& server : map.servers)
        bare += server.role == registry::ServerRole::kBlocks && admin::hintIfUp(hints, server.id) &&
                admin::disksOf(map, server.id).empty();
    seen.removed = there < disks && there + bare >= disks;
    const u64 groups = 2ull + map.shards;
    if (formatted < groups) seen.missing = fmt::format("{} of {} groups", groups - formatted, groups);
    else if (there + bare < disks) seen.missing = fmt::format("{} of {} disks", disks - there, disks);
    else if (led < groups) seen.missing = fmt::format("{} leaders of {} groups", groups - led, groups);
    if (seen.missing.empty()) { CO_TRY_OK(co_await client.metadata.inodes.getAttr(client.metadata.root())); }
    co_return Ok{};
}

// Gives the root directory to our user if it still belongs to root, so that the user can write to it through a mount too.
Task<Result<>> ownTheRoot(client::Client& client) {
    CO_TRY(const Attributes root, co_await client.metadata.inodes.getAttr(kRoot));
    if (root.uid != 0 || geteuid() == 0) co_return Ok{};
    shard::SetAttr own;
    own.inode = kRoot;
    own.uid = geteuid();
    own.gid = getegid();
    CO_TRY_OK(co_await client.metadata.inodes.setAttr(own));
    co_return Ok{};
}

Result<> waitUntilServing(const LocalCluster& cluster, u64 disks, bool knows_shards, const Observer& observer) {
    TRY(const auto process, admin::connect(cluster.configPath(), observer.warn));
    Readiness seen;
    std::string said;
    u64 patient = 0; // turns that a disk has been kept aside: one that was silent long is taken in again at once
    for (u64 turn = 1; turn <= kServingTurns; turn++) {
        const bool complete = process->run(lookAtReadiness(process->client(), disks, seen)) && seen.missing.empty();
        patient = complete && (seen.removed || !seen.aside.empty()) ? patient + 1 : 0;
        if (complete && (patient == 0 || patient > kAsideTurns)) {
            if (!seen.aside.empty())
                observer.progress(fmt::format(
                    "an administrator has taken disk {0} out of use; `skua admin set-up --disk {0}` uses it again", seen.aside));
            if (!knows_shards) (void)cluster.configure("shards", std::to_string(process->client().cluster.map().shards));
            return explained(process->run(ownTheRoot(process->client())));
        }
        for (const auto& name : cluster.names())
            if (!isMount(name) && name != kGateway && !cluster.running(name))
                return wholeError(Code::Unavailable, name + " has ended: " + cluster.lastLogLine(name));
        if (turn % kTurnsASecond == 0 && seen.missing != said) observer.progress("waiting for " + (said = seen.missing));
        std::this_thread::sleep_for(std::chrono::milliseconds(1000 / kTurnsASecond));
    }
    return Error(Code::Expired, "the cluster does not work after 60 s; missing: " + seen.missing);
}

// The key is squashed to the cluster's owner, who can then change the objects on a mount.
Task<Result<>> gatewayVariables(admin::KeyWork& work, std::string& lines) {
    Result<net::KeyRow> key = admin::keyNamed(work.list, kGatewayKey);
    if (!key || key->ended()) {
        registry::AddKey add;
        add.limits.key = kGatewayKey;
        add.limits.rights = static_cast<u8>(net::Right::kWrite);
        if (::geteuid() != 0) add.limits.squash = {::geteuid(), ::getegid()};
        add.clear = true;
        add.secret = admin::newSecret(work.keys);
        CO_TRY(const registry::ChangedKey changed, co_await admin::changeAndAnnounce(work, add));
        key = changed.key;
    }
    CO_TRY(lines, admin::s3Variables(work, *key));
    co_return Ok{};
}

Result<std::string> makeGatewayKey(const LocalCluster& cluster, const Tell& warn) {
    TRY(const auto process, admin::connectAsAdministrator(cluster.configPath(), warn));
    std::string lines;
    const auto done =
        process->run(admin::workOnKeys(*process, [&](admin::KeyWork& work) { return gatewayVariables(work, lines); }));
    if (!done) return wholeError(done.code(), admin::messageOf(done.error()));
    return lines;
}

// Starts it unless it runs, and makes its key unless that works. Returns the lines that set the variables of the AWS tools.
Result<std::string> startGateway(const LocalCluster& cluster, const Tell& warn) {
    TRY(const std::string lines, makeGatewayKey(cluster, warn));
    const auto before = cluster.commandOf(kGateway);
    TRY_OK(cluster.serve(before ? LocalProcess{kGateway, *before} : cluster.daemon(kGateway, "skua-s3", {})));
    return lines + "export AWS_ENDPOINT_URL=http://" + cluster.address(kGateway) + "\n";
}

} // namespace

Result<Settings> parseSettings(const std::vector<std::string>& words) {
    Settings s;
    for (const auto& one : words) {
        const auto equals = one.find('=');
        const std::string name = one.substr(0, equals);
        const auto value = takeSetting(s, name, equals == one.npos ? "" : one.substr(equals + 1));
        if (!value) return Error(Code::Invalid, "--set " + one + ": " + value.error().detail);
        s.understood.push_back(name + "=" + *value);
    }
    return s;
}

Result<> checkCapacity(const UpOptions& o) {
    for (const std::string& place : o.disk_folders.empty() ? std::vector{existingPart(o.dir)} : o.disk_folders) {
        std::error_code unknown; // then the size is the largest number
        if (const u64 size = fs::space(place, unknown).capacity; o.settings.capacity > size)
            return wholeError(Code::Invalid,
                              fmt::format("--set capacity: {} is more than the file system of {} has ({})",
                                          client::humanBytes(o.settings.capacity), place, client::humanBytes(size)));
    }
    return Ok{};
}

Result<Serving> bringUp(UpOptions o, const Observer& observer) {
    TRY_OK(explained(durable::makeFolders(o.dir, durable::kSharedFolder)));
    const LocalCluster cluster(fs::canonical(o.dir));
    TRY_OK(cluster.lock());
    TRY(const bool knows_shards, explained(prepareFolder(cluster, o, observer.progress)));
    TRY(const u64 disks, startServers(cluster, o, observer.progress));
    TRY_OK(waitUntilServing(cluster, disks, knows_shards, observer));
    if (!o.mount.empty()) TRY_OK(mountNow({cluster.configPath(), o.mount}, observer.warn));
    Serving serving{cluster, disks, {}};
    if (o.s3 || cluster.commandOf(kGateway)) { TRY(serving.s3_variables, startGateway(cluster, observer.warn)); }
    return serving;
}

} // namespace skua::local
