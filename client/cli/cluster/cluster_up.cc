// cluster up: makes the folder if it is new, starts what does not run, waits until it serves.
#include <fmt/format.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <thread>
#include "client/admin/status/startup.h"
#include "client/cli/cluster/cluster_disks.h"
#include "client/cli/cluster/cluster_folder.h"
#include "client/cli/cluster/gateway.h"
#include "client/cli/cluster/mounts.h"
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/base/log.h"
#include "core/base/spelling.h"

namespace skua::cli {

namespace fs = std::filesystem;

namespace {

constexpr u64 kPatience = 60;    // seconds until we give up
constexpr u64 kAsideTurns = 100; // of 50 ms

void saySlowly(const std::string& text) { std::fprintf(stderr, "%s\n", text.c_str()); }

u64 allBytes(const std::string& path) {
    struct statvfs v;
    return statvfs(path.c_str(), &v) == 0 ? static_cast<u64>(v.f_blocks) * v.f_frsize : ~0ull;
}

// The longest part of a path that is there.
std::string existingPart(const std::string& path) {
    std::error_code ec;
    fs::path at = fs::absolute(path, ec).lexically_normal();
    while (at.has_relative_path() && !fs::exists(at, ec)) at = at.parent_path();
    return at.string();
}

// As blocks/store/disk.h has it: asked here before anything is started.
constexpr u64 kLeastCapacity = 128u << 20;

struct Setting {
    u64 capacity = 0, retention = 0, dead_after = 0, most_dead = 0, reservation = 0;
    std::string log_level = "info";
    std::vector<std::string> understood; // "retention=30s" for "retention=30"
};

// Returns the value as it was understood, with its unit.
Result<std::string> takeSetting(Setting& s, const std::string& name, const std::string& value) {
    if (name == "capacity") {
        TRY(s.capacity, parseBytes(value));
        if (s.capacity < kLeastCapacity) return Error(Code::Invalid, "a disk must have at least " + humanBytes(kLeastCapacity));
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
        TRY_OK(admin::checkReservation(s.reservation));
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

Result<Setting> settingsOf(const std::vector<std::string>& set) {
    Setting s;
    for (const auto& one : set) {
        const auto equals = one.find('=');
        const std::string name = one.substr(0, equals);
        const auto value = takeSetting(s, name, equals == one.npos ? "" : one.substr(equals + 1));
        if (!value) return Error(Code::Invalid, "--set " + one + ": " + value.error().detail);
        s.understood.push_back(name + "=" + *value);
    }
    return s;
}

} // namespace

int clusterUp(UpOptions o) {
    if (o.replicas < 1 || o.replicas > 7) return usage("--replicas takes 1 to 7");
    if (o.shards < 1 || o.shards > 4096) return usage("--shards takes 1 to 4096");
    if (!o.disk.empty()) o.disks = o.disk.size();
    for (std::string& disk : o.disk) { // its process runs elsewhere
        std::error_code ec;
        if (!fs::is_directory(disk, ec)) return fail(disk + " is not a directory; create it on the disk you want to use");
        disk = fs::canonical(disk, ec).string();
    }
    if (o.disks < 1 || o.disks > 64) return usage("--disks takes 1 to 64");
    auto set = settingsOf(o.set);
    if (!set) return usage(set.error().detail);
    std::error_code ec;
    if (set->capacity) {
        std::vector<std::string> places = o.disk;
        if (places.empty()) places.push_back(existingPart(o.dir));
        for (const std::string& place : places)
            if (set->capacity > allBytes(place))
                return usage(fmt::format("--set capacity: {} is more than the file system of {} has ({})",
                                         humanBytes(set->capacity), place, humanBytes(allBytes(place))));
    }
    if (auto made = durable::makeFolders(o.dir, durable::kSharedFolder); !made) return fail(made.error());
    LocalCluster cluster(fs::canonical(o.dir).string());
    if (auto locked = cluster.lock(); !locked) return fail(locked.error().detail);
    if (auto moved = moveIn(cluster, o.disk); !moved) return fail(moved.error());
    if (auto whole = makeWhole(cluster, o); !whole) return fail(whole.error());
    const bool there = cluster.commandOf("blocks-0").has_value();
    for (const std::string& one : set->understood)
        saySlowly(there ? "--set " + one + " is only for a new cluster; this one keeps its settings" : "setting " + one);
    if (set->reservation && !there)
        if (auto told = cluster.configure("reservation", std::to_string(set->reservation)); !told) return fail(told.error());
    const std::string config = cluster.configPath();
    auto loaded = Config::load(config);
    if (!loaded) return fail(loaded.error());
    const auto has = [&](const char* key) { // makeWhole() has checked them
        const auto count = loaded->count(key);
        return count ? *count : 0;
    };
    const u64 has_disks = has("disks"), has_shards = has("shards"), has_replicas = std::max<u64>(1, has("replicas"));
    if (o.disks_given && has_disks && o.disks != has_disks)
        saySlowly(fmt::format("this cluster has {} disks; --disks is only for a new cluster", has_disks));
    if (o.shards_given && has_shards && o.shards != has_shards)
        saySlowly(fmt::format("this cluster was made with {} shards; --shards is only for a new cluster", has_shards));
    if (o.replicas_given && o.replicas != has_replicas)
        saySlowly(fmt::format("this cluster has --replicas {}; the option is only for a new cluster", has_replicas));
    o.replicas = has_replicas;
    if (has_disks) o.disks = has_disks;
    if (has_shards) o.shards = has_shards;
    std::vector<std::string> programs;
    for (const char* name : {"skua-registry", "skua-cdc", "skua-shard", "skua-blocks"}) {
        auto at = findProgram(name);
        if (!at) return fail(at.error());
        programs.push_back(*at);
    }
    auto host = [&](const std::string& program, const std::string& name) {
        return std::vector<std::string>{program,
                                        "--name",
                                        name,
                                        "--config",
                                        config,
                                        "--dir",
                                        cluster.path(name),
                                        "--listen",
                                        "127.0.0.1:0",
                                        "--log",
                                        cluster.logPath(name),
                                        "--address-file",
                                        cluster.path("run/" + name + ".addr"),
                                        "--log-level",
                                        set->log_level};
    };
    std::string started;
    u64 ran = 0;
    auto serve = [&](const std::string& name, const std::vector<std::string>& command) -> Result<> {
        TRY(const Started one, cluster.serve({name, command}));
        if (one.already) ran++;
        else started += " " + name;
        return Ok{};
    };
    for (std::size_t role = 0; role < 3; role++) {
        for (u64 i = 0; i < o.replicas; i++) {
            const std::string name = std::array{"registry-", "cdc-", "shard-"}[role] + std::to_string(i);
            auto command = host(programs[role], name);
            if (name == "registry-0") { // makes the registry's group, once
                command.insert(command.end(), {"--format", "--local", "--shards", std::to_string(o.shards), "--domains",
                                               std::to_string(o.disks), "--replicas", std::to_string(o.replicas)});
                if (set->retention) command.insert(command.end(), {"--retention", std::to_string(set->retention)});
            }
            if (role == 0 && set->dead_after) command.insert(command.end(), {"--dead-after", std::to_string(set->dead_after)});
            if (role == 0 && set->most_dead)
                command.insert(command.end(), {"--dead-domains-per-hour", std::to_string(set->most_dead)});
            if (auto old = cluster.commandOf(name); old) command = *old;
            if (auto ok = serve(name, command); !ok) return fail(ok.error().detail);
        }
    }

    const u64 share = freeBytes(cluster.dir()) / std::max<u64>(1, o.disks) / 10 * 9;
    u64 retired = 0;
    for (u64 i = 0; i < o.disks; i++) {
        const std::string name = "blocks-" + std::to_string(i);
        if (cluster.retired(name)) {
            retired++;
            continue;
        }
        auto command = cluster.commandOf(name);
        if (!command) {
            const bool outside = i < o.disk.size();
            const std::string disk = outside ? o.disk[i] : cluster.path(name + "/disk0");
            if (!outside && !fs::exists(disk) && fs::exists(cluster.path("run/" + name + ".cmd")))
                return fail(fmt::format("the disk of {} is not in {}; name all disks with --disk, in their original order", name,
                                        cluster.dir()));
            const u64 capacity = set->capacity ? set->capacity : outside ? freeBytes(disk) / 10 * 9 : share;
            command = makeDisk(cluster, {name, disk, capacity, set->log_level});
        }
        if (!command) return fail(command.error().detail);
        if (auto ok = serve(name, *command); !ok) return fail(ok.error().detail);
    }
    o.disks -= retired;
    if (ran && !started.empty()) saySlowly(fmt::format("started{}; {} other processes were running", started, ran));

    const int served = withProcess({config}, [&](client::Process& process) {
        admin::Readiness seen;
        const std::string& missing = seen.missing;
        std::string said;
        u64 patient = 0; // turns that a disk has been kept aside: one that was silent long is taken in again at once
        for (u64 i = 0; i < kPatience * 20; i++) {
            auto now = process.run(admin::lookAtReadiness(process.client(), o.disks, seen));
            patient = now && missing.empty() && (seen.removed || !seen.aside.empty()) ? patient + 1 : 0;
            if (now && missing.empty() && (patient == 0 || patient > kAsideTurns)) {
                if (!seen.aside.empty())
                    saySlowly("an administrator has taken disk " + seen.aside + " out of use; `skua admin set-up --disk " +
                              seen.aside + "` uses it again");
                if (!has_shards) (void)cluster.configure("shards", std::to_string(process.client().cluster.map().shards));
                auto owned = process.run(admin::ownTheRoot(process.client(), geteuid(), getegid()));
                return owned ? kFine : fail(owned.error());
            }
            for (const auto& name : cluster.names())
                if (!name.starts_with("mount") && name != kGateway && !cluster.running(name))
                    return fail(name + " has ended: " + cluster.lastLogLine(name));
            if (i % 20 == 19 && missing != said) saySlowly("waiting for " + (said = missing));
            std::this_thread::sleep_for(std::chrono::milliseconds(50));
        }
        fail("the cluster does not work after 60 s; missing: " + missing);
        for (const auto& name : cluster.names())
            if (!cluster.running(name))
                std::fprintf(stderr, "  %s has ended: %s\n", name.c_str(), cluster.lastLogLine(name).c_str());
        return kFailed;
    });
    if (served != kFine) return served;
    if (!o.mount.empty())
        if (auto mounted = mountNow(config, o.mount, {}); !mounted) return fail(mounted.error().detail);
    const auto for_s3 = o.s3 || cluster.commandOf(kGateway) ? startGateway(cluster) : std::string();
    if (!for_s3) return kFailed;
    print(fmt::format("the cluster works: {} disks, in {}\n", o.disks, cluster.dir()));
    const bool usual = cluster.dir() == defaultClusterFolder();
    const std::string with = usual ? "" : " --dir " + shellQuoted(cluster.dir());
    print((usual ? std::string("  skua status\n") : "  export SKUA_CONFIG=" + shellQuoted(config) + "\n") +
          "  skua cp -r /usr/share/common-licenses skua:/first\n" +
          (o.mount.empty() ? std::string("  mkdir -p ~/skua && skua mount ~/skua\n")
                           : "  ls -l " + shellQuoted(absolutePoint(o.mount)) + "    # mounted there\n") +
          "  skua cluster down" + with + "\n");
    if (o.s3) print("for S3 clients:\n" + *for_s3);
    return kFine;
}

} // namespace skua::cli
