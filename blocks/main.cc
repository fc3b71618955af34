// skua-blocks: serves the disks of a machine.
//
//   skua-blocks format --cluster ID --capacity 100G DIR...    makes disks; nothing else does
//   skua-blocks --config skua.conf --name blocks-0 --dir DIR[,DIR]
//   skua-blocks inspect DIR [--check]                         skua-blocks bench PATH [--json]
#include <sys/stat.h>
#include <cstdio>
#include <cstdlib>
#include "blocks/cache_size.h"
#include "blocks/observed.h"
#include "blocks/service.h"
#include "blocks/store/disk_opener.h"
#include "blocks/tools.h"
#include "blocks/work/workers.h"
#include "core/async/signals.h"
#include "core/base/config.h"
#include "core/base/descriptors.h"
#include "core/base/durable.h"
#include "core/base/flags.h"
#include "core/base/log.h"
#include "core/base/version.h"
#include "core/data/disk_class.h"
#include "core/net/pool.h"
#include "core/net/server.h"
#include "core/net/sockets/address.h"
#include "core/net/sockets/advertise.h"

namespace skua::blocks {
namespace {

constexpr int kUsage = 2; // exit status of wrong usage
constexpr u64 kStopPatienceNs = 10 * kSecond;

struct RunFlags {
    Common common;
    std::string name, disk_class, address_file, advertise, monitor, cache_mib;
    u64 ahead_mib = 32, scrub_days = 14, repair_mib_s = 0, spin_us = 0, unclaimed_hours = 30, loops = 0;
};

int fail(const Error& e) {
    std::fprintf(stderr, "skua-blocks: %s\n", e.detail.empty() ? e.message().c_str() : e.detail.c_str());
    return 1;
}

std::string baseName(std::string path) {
    path.erase(path.find_last_not_of('/') + 1);
    return path.empty() ? "blocks" : path.substr(path.find_last_of('/') + 1);
}

Task<> waitForEnd(Signals& signals, Ring& ring, net::Server& server, Service& service, Workers& workers) {
    const int signal = co_await signals.wait();
    log::info("stopping signal={}", signal);
    workers.stop();
    co_await server.stop();
    co_await service.leave(kStopPatienceNs);
    ring.stop();
}

Task<> tellWatchers(Ring& ring, net::Monitor& monitor, const Service& service, const net::Server& server) {
    for (;;) {
        net::Observed seen = observed(service);
        server.observe(seen.samples);
        monitor.publish(std::move(seen));
        co_await sleepFor(ring, net::kObserveNs - ring.now().value % net::kObserveNs);
    }
}

StoreOptions storeOptions(const RunFlags& flags, std::size_t disks, u64 cache_bytes, Loops& loops) {
    constexpr u64 kLeastCache = 2u << 20; // for the sums of the blocks that are being read
    StoreOptions options;
    options.cache = std::max(kLeastCache, cache_bytes / disks);
    options.ahead = flags.ahead_mib << 20;
    options.only_disk = disks == 1 && flags.loops == 1;
    options.loops = &loops;
    const u64 share = descriptorLimit() / 2 / disks; // the other half is for connections
    options.open_segments = static_cast<u32>(std::clamp<u64>(share / 4, 4, options.open_segments));
    options.open_index_files = static_cast<u32>(std::clamp<u64>(share / 2, Index::kLeastOpenFiles, options.open_index_files));
    return options;
}

int run(RunFlags& flags) {
    const auto level = log::levelOf(flags.common.log_level);
    if (!level) return fail(level.error()), kUsage;
    const std::vector<std::string> dirs = splitList(flags.common.dir);
    if (dirs.empty())
        return fail(Error(Code::Invalid,
                          "--dir is needed; it lists the folders of the disks, and skua-blocks --help explains it")),
               kUsage;
    const auto classes = classesOfDisks(flags.disk_class, dirs);
    if (!classes) return fail(classes.error()), kUsage;
    if (flags.name.empty()) flags.name = baseName(dirs[0]);
    if (const auto started = log::start({flags.common.log_file, *level, flags.name}); !started) return fail(started.error());
    raiseFileLimit();
    auto config = Config::find(flags.common.config);
    if (!config) return fail(config.error());
    if (auto fine = net::checkRegistry(flags.common.registry, *config); !fine) return fail(fine.error());
    const auto cache_bytes = cacheBytes(flags.cache_mib, *config, usableMemory());
    if (!cache_bytes) return fail(cache_bytes.error()), kUsage;
    const auto loop_count = loopCount(flags.loops, *config, usableProcessors());
    if (!loop_count) return fail(loop_count.error()), kUsage;
    flags.loops = *loop_count;
    const auto key = config->clusterKey();
    if (!key) return fail(key.error());
    const auto keys = net::Keys::load(*key);
    if (!keys) return fail(keys.error());
    if (auto same = config->checkCluster("cluster_key", keys->cluster(), flags.common.registry); !same) return fail(same.error());

    auto ring = Ring::makeOrExit({.entries = 1024, .spin_ns = flags.spin_us * kMicrosecond});
    Signals signals(*ring);
    Loops loops(*ring, Loops::besideMain(static_cast<unsigned>(flags.loops)), "data loop");
    (void)loops.start(); // now, because descriptors may be short later; the server also works with fewer
    Service service(*ring, *keys, *key);
    // Closes what was opened; nothing else has begun.
    const auto giveUp = [&](const Error& e) {
        runBlocking(*ring, service.leave(kStopPatienceNs));
        const int status = fail(e);
        std::fflush(nullptr);
        std::_Exit(status);
    };
    DiskOpener opener(*ring, service, keys->cluster(), storeOptions(flags, dirs.size(), *cache_bytes, loops));
    // `skua cluster` waits for the address file, and must be able to tell its user that the server has no disk.
    if (const auto opened = runBlocking(*ring, opener.start(dirs, flags.address_file.empty())); !opened) giveUp(opened.error());
    net::Server server(*ring, net::Credentials::server(*keys, flags.name), service, {.gate = &service.gate(), .loops = &loops});
    if (const auto listening = server.listen(flags.common.listen); !listening) giveUp(listening.error());
    net::Pool pool(*ring, net::Credentials::server(*keys, flags.name), {.loops = &loops});
    service.setTransport(pool);
    service.setLink(server.link());

    WorkOptions mine;
    mine.name = flags.name;
    mine.domain = flags.common.domain.empty() ? flags.name : flags.common.domain;
    mine.classes = *classes;
    mine.config = config->file();
    mine.registry = flags.common.registry;
    if (mine.registry.empty()) {
        auto found = config->registry();
        if (!found) giveUp(found.error());
        mine.registry = std::move(*found);
    }
    auto told = net::waitForAddressToTell(server.address(), flags.advertise, mine.registry);
    if (!told) giveUp(told.error());
    mine.address = std::move(*told);
    if (!flags.address_file.empty())
        if (const auto written = durable::writeFile(flags.address_file, mine.address.text + "\n", durable::kShared); !written)
            giveUp(written.error());
    net::Monitor monitor;
    if (!flags.monitor.empty()) {
        const auto started = monitor.start(flags.monitor);
        if (started.code() == Code::Invalid) giveUp(started.error());
        if (!started) { // no reason to serve nobody
            log::error("nobody can watch this server why=\"{}\"", started.error().detail);
            service.setTrouble("monitor", flags.name + " cannot be watched: " + started.error().detail + ".");
        }
        ring->spawn(tellWatchers(*ring, monitor, service, server));
    }
    mine.scrub_ns = flags.scrub_days * kDay;
    mine.unclaimed_ns = flags.unclaimed_hours * kHour;
    mine.repair_bytes_per_s = flags.repair_mib_s << 20;
    Workers workers(*ring, pool, service, mine);
    workers.start();
    log::info("serving name={} address={} disks={} loops={} {}", flags.name, mine.address.text, dirs.size(), flags.loops,
              versionText());
    ring->spawn(waitForEnd(signals, *ring, server, service, workers));
    ring->run();
    monitor.stop(); // a disk that hangs keeps this process alive, and the next one needs the port
    log::info("stopped name={}", flags.name);
    // Everything on the disks is synced and closed by Service; what still asks the registry is let go.
    std::fflush(nullptr);
    std::_Exit(0);
}

int format(const std::string& config_path, const std::string& cluster, const std::string& capacity,
           const std::vector<std::string>& dirs) {
    ClusterId id;
    if (!cluster.empty()) {
        const auto number = fromHex(cluster);
        if (!number) return fail(Error(Code::Invalid, "--cluster must be 16 hex digits")), kUsage;
        id = ClusterId{*number};
    } else {
        const auto config = Config::find(config_path);
        if (!config) return fail(config.error());
        const auto named = config->cluster();
        if (!named) return fail(named.error());
        id = *named;
    }
    const auto bytes = parseBytes(capacity.empty() ? "0" : capacity);
    if (!bytes) return fail(Error(Code::Invalid, "--capacity: " + bytes.error().detail)), kUsage;
    if (!capacity.empty() && *bytes == 0) return fail(Error(Code::Invalid, "--capacity must be more than 0")), kUsage;
    for (const auto& dir : dirs)
        if (const auto done = Disk::format(dir, id, *bytes); !done) return fail(done.error());
    return 0;
}

int bench(const DiskBenchOptions& options, bool json) {
    auto ring = Ring::makeOrExit();
    auto figures = measureDisk(*ring, options);
    if (figures.code() == Code::Invalid) return fail(figures.error()), kUsage;
    if (!figures) return fail(figures.error());
    printDiskFigures(*figures, json);
    return 0;
}

int start(int argc, char** argv) {
    ::umask(077); // data is for this user alone
    Flags flags("skua-blocks", "Runs a block server, which stores the data of files on the disks of a machine.");
    RunFlags r;
    const auto runOptions = [&](Flags& f) {
        f.common(r.common);
        f.option("--name", r.name, "Name of this server in the cluster (default: the name of the first disk's folder)");
        f.option("--advertise", r.advertise, net::kAdvertiseHelp);
        f.option("--address-file", r.address_file,
                 "File that gets the server's address when it listens; the server then does not wait for its first disk to be "
                 "mounted");
        f.option("--monitor", r.monitor, net::kMonitorHelp);
        f.option("--class", r.disk_class, "Classes of the disks, for policies: [DIR=]CLASS,..., as in /data/flash0=ssd,hdd");
        f.option("--ahead-mib", r.ahead_mib, kInMib, "Space that is reserved ahead of need, MiB per disk");
        f.option("--cache-mib", r.cache_mib,
                 "Memory for data that was read, MiB for all disks together (default: `block_cache` of the configuration, or a "
                 "sixteenth of the machine's memory)");
        f.option("--loops", r.loops,
                 "Event loops that move data, at most 64; 0: `loops` of the configuration, or one for every two processors and "
                 "at most 8");
        f.option("--scrub-days", r.scrub_days, kInDays, "Read and verify all blocks once in this many days; 0: never");
        f.option("--unclaimed-hours", r.unclaimed_hours, kInHours,
                 "Blocks that no file refers to are erased after so long: a client that slept may still have use for them");
        f.option("--repair-mib-s", r.repair_mib_s, kInMib,
                 "How many MiB per second repair may write to each disk; 0: no fixed limit, but a quarter of the disk's time "
                 "while clients use it");
        f.option("--spin-us", r.spin_us, kInMicroseconds, "How many microseconds to poll for work before sleeping");
    };
    runOptions(flags);
    Flags& serve = flags.command("run", "Runs the server (the default)");
    runOptions(serve);

    Flags& make = flags.command("format", "Prepares empty folders as disks of a cluster");
    std::string config, cluster, capacity;
    std::vector<std::string> dirs;
    make.option("--config", config, "Configuration file that has the cluster's id");
    make.option("--cluster", cluster, "The cluster's id, 16 hex digits");
    make.option("--capacity", capacity, "How much of the file system to use: bytes, or a size such as 500G (default: all)");
    make.positional("DIR", dirs, "Empty folders");

    Flags& look = flags.command("inspect", "Shows and verifies a disk whose server is stopped");
    InspectOptions inspected;
    look.positional("DIR", inspected.dir, "The disk");
    look.flag("--check", inspected.check, "Read every block and verify its checksums");
    look.flag("--list", inspected.list, "Print a line for each block");
    look.flag("--json", inspected.json, "Print JSON");

    Flags& measure = flags.command("bench", "Measures the disk under PATH");
    DiskBenchOptions b;
    bool json = false;
    measure.positional("PATH", b.path, "A folder");
    measure.option("--mib", b.mib, kInMib, "Size of the file, MiB");
    measure.option("--depth", b.depth, "Number of small requests at the same time");
    measure.option("--seconds", b.seconds, "Duration of each workload");
    measure.flag("--json", json, "Print JSON");

    flags.parse(argc, argv);
    if (make.chosen()) return format(config, cluster, capacity, dirs);
    if (look.chosen()) return inspect(inspected);
    if (measure.chosen()) return bench(b, json);
    return run(r);
}

} // namespace
} // namespace skua::blocks

int main(int argc, char** argv) { return skua::blocks::start(argc, argv); }
