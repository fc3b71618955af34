#include "raft/process/shell.h"

#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include "core/async/signals.h"
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/base/log.h"
#include "core/base/machine.h"
#include "core/base/version.h"
#include "core/data/summed_file.h"
#include "core/net/sockets/address.h"
#include "core/net/sockets/advertise.h"
#include "raft/process/cache_size.h"
#include "raft/process/fatal.h"
#include "raft/process/host_log.h"
#include "raft/process/map_file.h"
#include "raft/process/monitoring.h"
#include "raft/process/presence.h"
#include "raft/process/room_watch.h"
#include "raft/replica/with_backup.h"

namespace skua::raft {

namespace {

// The same process, from the start: its pid, its arguments, and where it listens (others have written that down).
[[noreturn]] void runAgain(const std::vector<net::Address>& addresses) {
    std::vector<std::string> words;
    std::ifstream line("/proc/self/cmdline");
    for (std::string word; std::getline(line, word, '\0');) {
        const bool listen = !words.empty() && words.back() == "--listen";
        if (listen) words.pop_back();
        if (!listen && !word.starts_with("--listen=")) words.push_back(word);
    }
    std::string listen = "--listen=";
    for (const net::Address& address : addresses) listen += (listen.back() == '=' ? "" : ",") + address.text;
    words.push_back(listen);
    std::vector<char*> arguments;
    for (std::string& word : words) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    std::error_code ec;
    ::execv(std::filesystem::read_symlink("/proc/self/exe", ec).c_str(), arguments.data());
    ::execv("/proc/self/exe", arguments.data()); // its file was replaced or removed since
    fatal("cannot begin again, ending: start it why=\"{}\"", std::strerror(errno));
}

// The configuration is read anew each time, because its ports may have changed. `old`: where the registry was known to be when
// the folder was given up.
std::vector<std::string> registryAddresses(const Common& common, const std::vector<std::string>& old) {
    std::vector<std::string> all = common.registry;
    if (all.empty()) {
        const auto config = Config::find(common.config);
        if (const auto named = config ? config->registry() : config.error()) all = *named;
    }
    for (const std::string& one : old)
        if (std::ranges::count(all, one) == 0) all.push_back(one);
    return all;
}

// What runHost() has found in the configuration and on the machine.
struct Setup {
    net::Keys keys;
    std::string key_file;
    u64 cache_bytes = 0;
    unsigned loops = 1;
    bool local = false; // It is a server of a local cluster.
};

class Shell final : net::Handler, Guest {
public:
    Shell(Ring& ring, const HostOptions& options, HostRole role, Setup setup, DataDir dir)
        : ring_(ring),
          options_(options),
          role_(std::move(role)),
          setup_(std::move(setup)),
          dir_(std::move(dir)),
          offload_(ring, 3, "host"),
          room_(ring, offload_, dir_, options.name, setup_.local),
          gate_(ring, setup_.keys, setup_.key_file),
          network_(ring, credentials(), *this, {.gate = &gate_}),
          peers_(ring, credentials(), [this, old = dir_.registryOfOld()] { return registryAddresses(options_.common, old); }),
          caller_(peers_.makeCaller(ClientId{}, {.total_ns = 0, .until_answered = true})),
          presence_(ring, offload_, peers_, dir_, gate_),
          map_(ring, offload_, dir_, gate_),
          monitoring_(ring) {
        peers_.directory().installed = role_.mapped;
        if (role_.hinted) peers_.directory().hinted = [this](const auto& disks) { role_.hinted(disks, room_.tight()); };
    }

    Result<> start() {
        TRY_OK(recover());
        TRY_OK(network_.listen(options_.common.listen));
        TRY(const net::Address told, net::waitForAddressToTell(network_.address(), options_.advertise, registryNow()));
        if (!options_.address_file.empty()) TRY_OK(durable::writeFile(options_.address_file, told.text + "\n", durable::kShared));
        if (!options_.monitor.empty()) TRY_OK(startMonitor());
        beginGroups();
        ring_.spawn(ticks());
        ring_.spawn(catchUps());
        presence_.start({options_.name, role_.role, told, options_.common.domain, dir_.logId()}, *server_,
                        [this] { beginAnew(); });
        ring_.spawn(map_.keep(peers_.directory()));
        ring_.spawn(cuts());
        ring_.spawn(monitoring_.watchLag(*server_, peers_.directory().map(), dir_.logId()));
        if (!options_.monitor.empty()) ring_.spawn(monitoring_.publish(*server_, network_, role_.kind));
        ring_.spawn(room_.watch(*server_, log_->segments(), rows_->database(), presence_.changed()));
        if (role_.role == registry::ServerRole::kRegistry) ring_.spawn(peers_.findRegistries());
        log::info("listening name={} address={} {}", options_.name, told.text, versionText());
        log::info("caches rows mib={}", setup_.cache_bytes >> 20);
        if (role_.role == registry::ServerRole::kShard) log::info("spreads its groups loops={}", setup_.loops);
        return Ok{};
    }

private:
    net::Credentials credentials() const { return net::Credentials::server(setup_.keys, options_.name); }
    Moment now() { return {ring_.now(), ring_.wall()}; }
    bool ours(GroupId g) const {
        switch (role_.role) {
            case registry::ServerRole::kRegistry: return g == kRegistryGroup;
            case registry::ServerRole::kCoordinator: return g == kCoordinatorGroup;
            default: return kindOf(g) == GroupKind::kShard;
        }
    }
    std::vector<std::string> registryNow() {
        std::vector<std::string> found;
        for (const net::Address& address : peers_.directory().membersOf(kRegistryGroup)) found.push_back(address.text);
        return found;
    }

    // --- start ------------------------------------------------------------------------------------------------
    std::unique_ptr<Server> makeServer() {
        ServerOptions own;
        own.seed = randomFromKernel();
        own.store = dir_.logId();
        own.process = randomFromKernel();
        own.name = options_.name;
        own.backlog_file = room_.backlogFiles(rows_->database());
        own.fetches = true;
        own.clock = [this] { return ring_.now(); };
        own.loops = rows_->ofOtherLoops();
        const auto machine = [this](GroupId g) {
            auto made = role_.machine(g, setup_.keys);
            if (auto* backed = dynamic_cast<BackedUp*>(made.get())) backed->readFrom(server_->rowsOf(g));
            return made;
        };
        return std::make_unique<Server>(rows_->ofMainLoop(), machine, std::move(own));
    }
    Result<> recover() {
        TRY(rows_, HostRows::open(ring_, dir_.rowsPath(), setup_.cache_bytes, setup_.loops));
        server_ = makeServer();
        log_ = std::make_unique<HostLog>(ring_, offload_, dir_, *rows_, *server_);
        u64 records = 0, foreign = 0, bytes = 0;
        const u64 began = ring_.now().value;
        const auto replay = [&](const Record& record) {
            if (!ours(record.group)) {
                foreign++;
                return;
            }
            server_->recover(record.kind, record.group, record.payload);
            records++;
            bytes += record.payload.size();
        };
        TRY_OK(log_->open(room_.sparesDisk() ? kIdleSegmentBytes : 0, replay));
        map_.load();
        if (const std::string damage = log_->segments().trouble(); !damage.empty()) {
            log::error("log damaged {}", damage);
            // What was promised may be lost with it: as a new store it has promised nothing, and the others have all.
            // Without rows, the groups may not know their members any more; the map does.
            if (server_->othersHaveAll() && (log_->wasWritten() || !map_.hasOnlyCopy())) {
                log_.reset();
                server_.reset();
                rows_.reset();
                TRY_OK(dir_.giveUp(registryNow()));
                TRY_OK(dir_.setAside());
                log::warn("set aside in {}/suspect; beginning anew, all data is copied from the other members", dir_.path());
                return recover();
            }
            // One member: nobody else has what was lost. The group stays down rather than forget a promise.
            // Nor can the others go on: nothing is appended behind damage.
            server_->setTroubleOfAll("its log is damaged (" + damage + "); docs/operating/recovery.md says how to repair it");
        } else if (const Result<> summed = dir_.addChecksum(); !summed) {
            log::warn("FORMAT stays without a checksum why=\"{}\"", summed.error().message());
        }
        log::info("recovered records={} foreign={} groups={} bytes={} ms={}", records, foreign, server_->appliedIndexes().size(),
                  bytes, (ring_.now().value - began) / kMillisecond);
        return Ok{};
    }
    Result<> startMonitor() {
        const Result<> started = monitoring_.listen(options_.monitor);
        if (started || started.code() == Code::Invalid) return started;
        log::error("nobody can watch this server why=\"{}\"", started.error().detail);
        server_->setTrouble("monitor", fmt::format("{} cannot be watched: {}.", options_.name, started.error().detail));
        return Ok{}; // It is no reason to serve nobody.
    }
    void beginGroups() {
        server_->begin(now(), effects_, log_->mended());
        if (log_->segments().trouble().empty() && server_->anyTrouble()) {
            log::error("a copy of a group does not work why=\"{}\"", server_->firstTrouble());
            server_->setTrouble("copy",
                                "Its copy of a metadata group does not work. If other servers have the group, replace this one.");
        }
        log_->finishMending(); // where no group is alone, there is no entry to wait for
        carryOut();
        // Who has begun anew makes no second registry: the configuration may name nobody else.
        if (!formless()) (void)durable::remove(dir_.rebuildPath()); // done
        else if (role_.role == registry::ServerRole::kRegistry && !dir_.isHeir() && !rebuildRegistry() && role_.bootstrap)
            startForming();
    }
    bool formless() const {
        const Group* g = server_->group(kRegistryGroup);
        return !g || g->empty();
    }
    void startForming() {
        registry::RegistryConfig config = *role_.bootstrap;
        config.cluster = setup_.keys.cluster();
        config.keys = net::firstKeysOf(setup_.keys);
        auto here = [this](std::string format) {
            // Who makes a cluster has no earlier release to go back to: the level rises as soon as all servers are there.
            if (const auto raised = dir_.raiseFormat(kLevel); !raised)
                log::warn("format not raised why=\"{}\"", raised.error().message());
            server_->hostRequest(now(), 0, format, effects_);
            ring_.prepareSoon(*this);
        };
        const u32 founders = role_.founders ? role_.founders : config.replicas;
        ring_.spawn(peers_.formRegistry(std::move(config), founders, dir_.logId(), [this] { return formless(); }, here));
    }
    // An administrator has put a map here, because the registry is lost.
    bool rebuildRegistry() {
        const auto bytes = readSummed(dir_.rebuildPath(), registry::kMapFile);
        if (bytes.code() == Code::NotFound) return false;
        registry::KnownCluster known;
        if (!bytes || !wire::decode(*bytes, known) || known.map.cluster != setup_.keys.cluster()) {
            server_->setTrouble(
                "rebuild", fmt::format("The registry is not rebuilt: {} is damaged, or of another cluster.", dir_.rebuildPath()));
            log::error("registry not rebuilt: the map is damaged, or of another cluster file={}", dir_.rebuildPath());
            return true;
        }
        log::warn("registry rebuilt from a map servers={} disks={} groups={}", known.map.servers.size(), known.map.disks.size(),
                  known.map.groups.size());
        const Format format = rebuiltRegistry(std::move(known), options_.name, dir_.logId(), ring_.wall());
        server_->hostRequest(now(), 0, net::encodeRequest(format), effects_);
        ring_.prepareSoon(*this);
        return true;
    }
    // Another server has taken its place in all groups. What runs here knows itself as who it was: the same process begins
    // again, as a new server that may take somebody's place.
    [[noreturn]] void beginAnew() {
        if (auto done = dir_.giveUp(registryNow()); !done)
            fatal("replaced by another server, ending dir={} why=\"{}\"", dir_.path(), done.error().message());
        log::warn("replaced by another server: old data is moved to {}/suspect; beginning anew, empty", dir_.path());
        runAgain(network_.addresses());
    }
    // The answer leaves first.
    Task<> mendSoon() {
        if (auto marked = dir_.mendLog(true); !marked) {
            log::error("log cannot be repaired why=\"{}\"", marked.error().message());
            co_return;
        }
        co_await sleepFor(ring_, 100 * kMillisecond);
        runAgain(network_.addresses());
    }

    // --- net::Handler --------------------------------------------------------------------------------------
    void request(const net::Peer& peer, net::Reply reply, net::Message&& message) override {
        const bool server = peer.role == net::Role::kServer;
        if (!server && (message.kind == net::Kind::kHost || message.kind == net::Kind::kRaft))
            return reply.fail(Error(Code::NotPermitted, "only servers of this cluster may send this"));
        if (message.kind == net::Kind::kGroup) {
            const u64 token = open_.open(message, std::move(reply));
            server_->arrive(token, {peer.connection, server, peer.protocol, peer.limits}, message.body, effects_);
        } else if (message.kind == net::Kind::kHost) {
            const u64 token = open_.open(message, std::move(reply));
            if (!formatsOurs(message.body))
                effects_.answerHost(token, {Code::Invalid, options_.name + " is a server of another kind"});
            else server_->hostRequest(now(), token, message.body, effects_);
        } else if (message.kind == net::Kind::kRaft) {
            server_->frame(now(), message.body, effects_);
            reply.send({net::Kind::kRaft, {}, {}}); // nothing to say: only that the next one may come
        } else {
            return reply.fail(Error(Code::NotSupported, options_.name + " is a " + role_.kind + " server"));
        }
        ring_.prepareSoon(*this);
    }
    void closed(const net::Peer& peer) override {
        server_->gone(peer.connection, effects_);
        ring_.prepareSoon(*this);
    }
    bool formatsOurs(std::string_view body) const {
        HostRequest request;
        if (!wire::decode(body, request)) return true; // refused there
        auto* format = std::get_if<Format>(&request);
        return !format || (ours(format->group) && format->cluster == setup_.keys.cluster());
    }

    // --- a turn's end: Guest ----------------------------------------------------------------------------------
    void prepare() override { carryOut(); }

    void carryOut() {
        server_->flush(now(), effects_, log_->segments().full() ? 0 : 2);
        Effects due = std::exchange(effects_, {});
        if (due.rows_refused) rows_->endProcess();
        if (due.write != 0) tasks_.spawn(log_->append(std::move(due.log), [this, write = due.write] { wrote(write); }));
        if (due.mend_log) tasks_.spawn(mendSoon());
        for (const std::string& line : due.said) log::error("{}", line);
        for (auto& f : due.frames) peers_.sendFrame(f.to, std::move(f.body));
        if (due.flush_rows != 0) tasks_.spawn(flushFor(due.flush_rows));
        open_.answer(due);
        if (server_->behind() || server_->wantsTurn() || rows_->wantsSettling()) behind_.pulse();
        for (auto& f : due.fetches) tasks_.spawn(fetch(std::move(f)));
        for (const GroupId group : due.freed) tasks_.spawn(rows_->giveBack(group));
        for (auto& c : due.calls) tasks_.spawn(hear(c.group, c.token, caller_.run(c.to, std::move(c.body), false)));
        for (auto& t : due.tells) tasks_.spawn(hear(t.group, t.token, peers_.askHost({std::move(t.address)}, std::move(t.body))));
    }
    void wrote(u64 write) {
        server_->durable(now(), write, effects_);
        presence_.note(*server_);
        ring_.prepareSoon(*this);
    }
    Task<> flushFor(u64 number) {
        while (!rows_->settle()) co_await sleepFor(ring_, 50 * kMillisecond);
        const bool fine = co_await rows_->flush(offload_);
        if (!fine) fatal("rows cannot be flushed, ending dir={}", dir_.rowsPath());
        server_->rowsFlushed(now(), number, effects_);
        ring_.prepareSoon(*this);
    }
    Task<> fetch(Effects::Fetch fetch) {
        const GroupId group = fetch.group;
        const u64 number = fetch.number;
        co_await rows_->fetch(std::move(fetch), server_->loopOf(group));
        server_->fetched(now(), group, number, effects_);
        ring_.prepareSoon(*this);
    }
    Task<> hear(GroupId group, u64 token, Task<Result<std::string>> call) {
        const Result<std::string> reply = co_await std::move(call);
        server_->heard(now(), group, token, reply, effects_);
        ring_.prepareSoon(*this);
    }

    // --- what goes on by itself, until the process ends -------------------------------------------------------------
    // A follower's rows, and what this turn's answers are about: after its writes and frames have left, before the thread may
    // sleep.
    Task<> catchUps() {
        while (true) {
            Event::Waiter due = behind_.wait();
            (void)co_await due;
            if (server_->behind()) {
                server_->catchUp(now(), effects_);
                ring_.prepareSoon(*this);
            }
            if (rows_->wantsSettling()) rows_->settle();
            if (server_->wantsTurn()) ring_.prepareSoon(*this); // what has arrived since is heard before it
        }
    }
    Task<> ticks() {
        for (Monotonic clock_said;;) {
            co_await sleepFor(ring_, server_->nextTickNs(ring_.now()));
            server_->tick(now(), effects_);
            presence_.note(*server_);
            if (server_->clockIsWrong() && ring_.now().value > clock_said.value + kMinute) {
                clock_said = ring_.now();
                log::error(
                    "this machine's clock differs by more than a minute from most others; set it. Until then, other servers lead "
                    "its groups");
            }
            co_await log_->tick();
            ring_.prepareSoon(*this);
        }
    }
    Task<> cuts() {
        while (true) {
            co_await sleepFor(ring_, log_->cutPauseNs());
            // Without its folder RocksDB fails at a flush, for good; what it has in memory can be read until then.
            if (!log_->segments().trouble().empty() || room_.folderLost()) continue;
            server_->freeLeftGroups(now(), peers_.directory().map(), effects_); // the next tick carries that out
            co_await log_->cut();
            if (server_->writes().carrying()) ring_.prepareSoon(*this);
        }
    }

    Ring& ring_;
    const HostOptions options_;
    const HostRole role_;
    const Setup setup_;
    DataDir dir_;
    Offload offload_;
    RoomWatch room_;
    net::Gate gate_;
    net::Server network_;
    Peers peers_;
    net::GroupCaller caller_; // of our machines, to other groups
    Presence presence_;
    MapFile map_;
    Monitoring monitoring_;
    std::unique_ptr<HostRows> rows_;
    std::unique_ptr<Server> server_;
    std::unique_ptr<HostLog> log_;
    Effects effects_;
    OpenRequests open_{role_.requests};
    TaskGroup tasks_;
    Event behind_;
};

int fail(const std::string& what) {
    log::error("cannot start why=\"{}\"", what);
    std::fprintf(stderr, "%s\n", what.c_str());
    return 1;
}

Task<> endOnSignal(Signals& signals) {
    const int number = co_await signals.wait();
    log::info("stopped signal={}", number);
    ::_exit(0);
}

} // namespace

void hostFlags(Flags& flags, HostOptions& options) {
    flags.common(options.common);
    flags.option("--name", options.name, "Name of this server in the cluster, such as shard-0");
    for (const char* needed : {"--name", "--dir"}) flags.require(needed);
    flags.option("--advertise", options.advertise, net::kAdvertiseHelp);
    flags.option("--address-file", options.address_file, "File that gets the server's address when it listens");
    flags.option("--cache-mib", options.cache_mib, kCacheHelp);
    flags.option("--monitor", options.monitor, net::kMonitorHelp);
}

int runHost(const HostOptions& options, HostRole role) {
    ::umask(077); // metadata is for this user alone
    raiseFileLimit();
    log::Options logging;
    logging.path = options.common.log_file;
    logging.name = options.name;
    if (auto level = log::levelOf(options.common.log_level)) logging.level = *level;
    else return fail(level.error().detail), 2;
    if (auto started = log::start(logging); !started) return fail(started.error().message());
    auto config = Config::find(options.common.config);
    if (!config) return fail(config.error().detail);
    if (auto fine = net::checkRegistry(options.common.registry, *config); !fine) return fail(fine.error().detail);
    const auto cache = cacheBytes(options.cache_mib, *config, role.role, usableMemory());
    if (!cache) return fail(cache.error().detail), 2;
    const auto loops = loopCount(options.loops, *config, usableProcessors());
    if (!loops) return fail(loops.error().detail), 2;
    auto key = config->clusterKey();
    if (!key) return fail(key.error().detail);
    auto keys = net::Keys::load(*key);
    if (!keys) return fail(keys.error().detail);
    if (auto same = config->checkCluster("cluster_key", keys->cluster(), options.common.registry); !same)
        return fail(same.error().detail);
    auto dir = DataDir::open(options.common.dir, role.kind, options.name, keys->cluster());
    if (!dir) return fail(dir.error().detail.empty() ? dir.error().message() : dir.error().detail);
    waitForRoomToStart(*dir);
    if (auto empty = dir->setAside(); !empty) return fail(empty.error().detail); // of one that was given up
    auto ring = Ring::makeOrExit({.spin_ns = 30 * kMicrosecond});
    Signals signals(*ring);
    const auto local_disks = config->count("disks");
    const Setup setup{
        .keys = *keys, .key_file = *key, .cache_bytes = *cache, .loops = *loops, .local = local_disks && *local_disks > 0};
    auto shell = std::make_unique<Shell>(*ring, options, std::move(role), setup, std::move(*dir));
    if (auto started = shell->start(); !started) return fail(started.error().message());
    ring->spawn(endOnSignal(signals));
    ring->run();
    ::_exit(0);
}

} // namespace skua::raft
