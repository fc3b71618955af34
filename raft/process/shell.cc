#include "raft/process/shell.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <csignal>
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
#include "core/cluster/key_client.h"
#include "core/data/summed_file.h"
#include "core/net/sockets/address.h"
#include "core/net/sockets/advertise.h"
#include "raft/host/log_cut.h"
#include "raft/log/log_rest.h"
#include "raft/process/cache_size.h"
#include "raft/process/cluster_level.h"
#include "raft/process/host_rows.h"
#include "raft/process/lag_watch.h"
#include "raft/process/map_file.h"
#include "raft/process/observed.h"
#include "raft/process/presence.h"
#include "raft/process/registry_peers.h"
#include "raft/process/rows_upkeep.h"
#include "raft/replica/with_backup.h"
#include "raft/rows/replica_rows.h"

namespace skua::raft {

namespace {

constexpr u64 kFlushCheckNs = kSecond;
constexpr u32 kMostFrames = 64; // under way to one host that wait for a connection or an answer
constexpr u64 kAskNs = 500 * kMillisecond;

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
    log::error("cannot begin again, ending: start it why=\"{}\"", std::strerror(errno));
    ::_exit(1);
}

class Shell final : net::Handler, Guest {
public:
    Shell(Ring& ring, const HostOptions& options, HostRole role, net::Keys keys, const std::string& key_file, DataDir dir,
          Directory::Addresses registry, u64 cache_bytes, unsigned loops, bool local)
        : ring_(ring),
          options_(options),
          cacheBytes_(cache_bytes),
          loops_(loops),
          role_(std::move(role)),
          keys_(std::move(keys)),
          dir_(std::move(dir)),
          offload_(ring, 3, "host"),
          room_(ring, offload_, dir_, options.name, options.segment_bytes, local),
          credentials_(net::Credentials::server(keys_, options.name)),
          gate_(ring, keys_, key_file),
          network_(ring, credentials_, *this, {.gate = &gate_}),
          pool_(ring, credentials_),
          directory_([registry = std::move(registry), old = dir_.registryOfOld()] {
              std::vector<std::string> all = registry();
              for (const std::string& one : old)
                  if (std::find(all.begin(), all.end(), one) == all.end()) all.push_back(one);
              return all;
          }),
          caller_(ring, pool_, directory_, ClientId{}, Random(randomFromKernel()),
                  net::CallerLimits{.total_ns = 0, .until_answered = true}),
          registrar_(ring, pool_, directory_, ClientId{randomFromKernel() | 1}, Random(randomFromKernel()),
                     net::CallerLimits{.total_ns = 0}),
          peers_(ring, pool_, directory_),
          presence_(ring, registrar_, directory_, gate_),
          level_(ring, offload_, registrar_, presence_, dir_),
          map_(ring, offload_, dir_, gate_) {
        directory_.installed = role_.mapped;
        if (role_.hinted) directory_.hinted = [this](const auto& disks) { role_.hinted(disks, room_.tight()); };
    }

    Result<> open() {
        TRY(rows_, HostRows::open(ring_, dir_.rowsPath(), cacheBytes_, loops_));
        kv_ = &rows_->database();
        upkeep_ = std::make_unique<RowsUpkeep>(ring_, *kv_);
        const net::Keys keys = keys_;
        auto machine = role_.machine;
        ServerOptions own;
        own.seed = randomFromKernel();
        own.store = dir_.logId();
        own.process = randomFromKernel();
        own.name = options_.name;
        own.backlog_file = room_.backlogFiles(*kv_);
        own.fetches = true;
        own.clock = [this] { return ring_.now(); };
        own.loops = rows_->ofOtherLoops();
        server_ = std::make_unique<Server>(
            rows_->ofMainLoop(),
            [this, machine, keys](GroupId g) {
                auto made = machine(g, keys);
                if (auto* backed = dynamic_cast<BackedUp*>(made.get())) backed->readFrom(server_->rowsOf(g));
                return made;
            },
            std::move(own));
        u64 records = 0, foreign = 0, bytes = 0;
        const u64 began = ring_.now().value;
        if (dir_.logIsToBeMended()) TRY_OK(mendLog());
        SegmentLogOptions options = logOptions([this](GroupId g) { return server_->voteRow(g); });
        server_->discover();
        options.was_written = std::ranges::any_of(server_->appliedIndexes(), [](const auto& g) { return g.second.value > 0; });
        if (room_.sparesDisk()) options.idle_segment_bytes = kIdleSegmentBytes;
        TRY(log_, SegmentLog::open(ring_, offload_, dir_.logPath(), options, [&](const Record& record) {
                if (!ours(record.group)) {
                    foreign++;
                    return;
                }
                server_->recover(record.kind, record.group, record.payload);
                records++;
                bytes += record.payload.size();
            }));
        map_.load();
        if (!log_->trouble().empty()) {
            log::error("log damaged {}", log_->trouble());
            // What was promised may be lost with it: as a new store it has promised nothing, and the others have all.
            // Without rows, the groups may not know their members any more; the map does.
            if (server_->othersHaveAll() && (options.was_written || !map_.hasOnlyCopy())) {
                log_.reset();
                server_.reset();
                upkeep_.reset();
                rows_.reset();
                TRY_OK(dir_.giveUp(registryNow()));
                TRY_OK(dir_.setAside());
                log::warn("set aside in {}/suspect; beginning anew, all data is copied from the other members", dir_.path());
                TRY_OK(open());
                return Ok{};
            }
            // One member: nobody else has what was lost. The group stays down rather than forget a promise.
            // Nor can the others go on: nothing is appended behind damage.
            server_->setTroubleOfAll("its log is damaged (" + log_->trouble() +
                                     "); docs/operating/recovery.md says how to repair it");
        } else if (const Result<> summed = dir_.addChecksum(); !summed) {
            log::warn("FORMAT stays without a checksum why=\"{}\"", summed.error().message());
        }
        log::info("recovered records={} foreign={} groups={} bytes={} ms={}", records, foreign, server_->appliedIndexes().size(),
                  bytes, (ring_.now().value - began) / kMillisecond);
        TRY_OK(network_.listen(options_.common.listen));
        TRY(told_, net::waitForAddressToTell(network_.address(), options_.advertise, registryNow()));
        if (!options_.address_file.empty()) TRY_OK(tellAddress());
        if (!options_.monitor.empty()) {
            const Result<> started = monitor_.start(options_.monitor);
            if (started.code() == Code::Invalid) return started.error();
            if (!started) noMonitor(started.error().detail); // no reason to serve nobody
        }
        return Ok{};
    }

    void start() {
        server_->begin(now(), effects_, mended_);
        if (log_->trouble().empty() && server_->anyTrouble()) reportBrokenCopy();
        mendedForGood(); // where no group is alone, there is no such entry
        carryOut();
        // Who has begun anew makes no second registry: the configuration may name nobody else.
        if (!formless()) (void)durable::remove(dir_.rebuildPath()); // done
        else if (role_.role == registry::ServerRole::kRegistry && !dir_.isHeir() && !rebuildRegistry() && role_.bootstrap)
            startForming();
        ring_.spawn(ticks());
        ring_.spawn(catchUps());
        ring_.spawn(followMap(ring_, registrar_, directory_, stopping_));
        registry::Register self;
        self.name = options_.name;
        self.role = role_.role;
        self.address = told_;
        self.domain = options_.common.domain;
        self.store = dir_.logId();
        ring_.spawn(presence_.keep(std::move(self), dir_.path(), *server_, [this] { beginAnew(); }));
        ring_.spawn(level_.follow(*server_));
        ring_.spawn(map_.keep(directory_));
        ring_.spawn(
            registry::followKeys(registrar_, gate_, [this] { directory_.changed().pulse(); }, [this] { return stopping_; }));
        ring_.spawn(flushes());
        ring_.spawn(watchLag());
        if (!options_.monitor.empty()) ring_.spawn(tellWatchers());
        ring_.spawn(room_.watch(*server_, *log_, *kv_, presence_.changed()));
        if (role_.role == registry::ServerRole::kRegistry) ring_.spawn(peers_.find());
        log::info("listening name={} address={} {}", options_.name, told_.text, versionText());
        log::info("caches rows mib={}", cacheBytes_ >> 20);
        if (role_.role == registry::ServerRole::kShard) log::info("spreads its groups loops={}", loops_);
    }

private:
    SegmentLogOptions logOptions(std::function<std::string(GroupId)> state) const {
        SegmentLogOptions options;
        options.log_id = dir_.logId();
        options.segment_bytes = options_.segment_bytes;
        options.state = std::move(state);
        return options;
    }
    // A human has said so: what is left is written again, and the damaged segments go aside. Whenever it is interrupted, it can
    // be done again from the start.
    Result<> mendLog() {
        LogRest rest([this](GroupId g) {
            const auto applied = AppliedRow::get(store::Prefixed(*kv_, prefixOf(g)), {});
            kv_->forgive(); // then it stays down, see Server::replicaOf
            return applied ? applied->index : Index{};
        });
        SegmentLogOptions options = logOptions([&rest](GroupId g) { return rest.vote(g); });
        options.in_spite_of_damage = true;
        TRY(auto log, SegmentLog::open(ring_, offload_, dir_.logPath(), options, [&](const Record& r) { rest.take(r); }));
        log::warn("continues with what can be read of its damaged log, as an administrator asked; the damage: {}",
                  log->trouble());
        Result<> done = runBlocking(ring_, writeRest(*log, rest));
        (void)runBlocking(ring_, log->settled());
        mended_ = done.has_value();
        return done;
    }
    // Only when the entries that say so are durable are the numbers of what was lost given to nobody else.
    void mendedForGood() {
        if (!mended_ || !server_->membersDurable()) return;
        mended_ = false;
        if (auto done = dir_.mendLog(false); !done)
            log::warn("the next start will repair the log once more why=\"{}\"", done.error().message());
    }
    Task<Result<>> writeRest(SegmentLog& log, LogRest& rest) {
        const std::vector<u64> damaged = log.closedSegments();
        for (auto records = rest.next(kMaxWriteBytes); !records.empty(); records = rest.next(kMaxWriteBytes)) {
            CO_TRY_OK(co_await log.append(std::move(records)));
        }
        CO_TRY_OK(co_await log.begin()); // the votes, where there was nothing else
        co_return log.setAside(damaged, dir_.asidePath() + "/log");
    }
    // The answer leaves first.
    Task<> mendSoon() {
        if (auto marked = dir_.mendLog(true); !marked) {
            log::error("log cannot be repaired why=\"{}\"", marked.error().message());
            co_return Ok{};
        }
        Sleep nap(ring_, 100 * kMillisecond);
        co_await nap;
        runAgain(network_.addresses());
    }
    bool ours(GroupId g) const {
        switch (role_.role) {
            case registry::ServerRole::kRegistry: return g == kRegistryGroup;
            case registry::ServerRole::kCoordinator: return g == kCoordinatorGroup;
            default: return kindOf(g) == GroupKind::kShard;
        }
    }
    bool formless() const {
        const Group* g = server_->group(kRegistryGroup);
        return !g || g->empty();
    }
    void startForming() {
        registry::RegistryConfig config = *role_.bootstrap;
        config.cluster = keys_.cluster();
        config.keys = net::firstKeysOf(keys_);
        auto here = [this](std::string format) {
            // Who makes a cluster has no earlier release to go back to: the level rises as soon as all servers are there.
            if (const auto raised = dir_.raiseFormat(kLevel); !raised)
                log::warn("format not raised why=\"{}\"", raised.error().message());
            server_->hostRequest(now(), 0, format, effects_);
            ring_.prepareSoon(*this);
        };
        const u32 founders = role_.founders ? role_.founders : config.replicas;
        ring_.spawn(peers_.form(std::move(config), founders, dir_.logId(), [this] { return formless(); }, here));
    }
    // An administrator has put a map here, because the registry is lost.
    bool rebuildRegistry() {
        const auto bytes = readSummed(dir_.rebuildPath(), registry::kMapFile);
        if (bytes.code() == Code::NotFound) return false;
        registry::KnownCluster known;
        if (!bytes || !wire::decode(*bytes, known) || known.map.cluster != keys_.cluster()) {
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
    Moment now() { return {ring_.now(), ring_.wall()}; }
    std::vector<std::string> registryNow() {
        std::vector<std::string> found;
        for (const net::Address& address : directory_.membersOf(kRegistryGroup)) found.push_back(address.text);
        return found;
    }
    // Another server has taken its place in all groups. What runs here knows itself as who it was: the same process begins
    // again, as a new server that may take somebody's place.
    [[noreturn]] void beginAnew() {
        if (auto done = dir_.giveUp(registryNow()); !done) {
            log::error("replaced by another server, ending dir={} why=\"{}\"", dir_.path(), done.error().message());
            ::_exit(1);
        }
        log::warn("replaced by another server: old data is moved to {}/suspect; beginning anew, empty", dir_.path());
        runAgain(network_.addresses());
    }

    Result<> tellAddress() { return durable::writeFile(options_.address_file, told_.text + "\n", durable::kShared); }

    // --- net::Handler --------------------------------------------------------------------------------------
    void request(const net::Peer& peer, net::Reply reply, net::Message&& message) override {
        const bool server = peer.role == net::Role::kServer;
        if (message.kind == net::Kind::kGroup) {
            const u64 token = open_.open(message, std::move(reply));
            server_->arrive(token, {peer.connection, server, peer.protocol, peer.limits}, message.body, effects_);
        } else if (message.kind == net::Kind::kHost) {
            if (!server) return reply.fail(Error(Code::NotPermitted, "only servers of this cluster may send this"));
            const u64 token = open_.open(message, std::move(reply));
            if (!formatsOurs(message.body))
                effects_.host_replies.push_back({token, Error(Code::Invalid, options_.name + " is a server of another kind")});
            else server_->hostRequest(now(), token, message.body, effects_);
        } else if (message.kind == net::Kind::kRaft) {
            if (!server) return reply.fail(Error(Code::NotPermitted, "only servers of this cluster may send this"));
            server_->frame(now(), message.body, effects_);
            net::Message taken; // nothing to say: only that the next one may come
            taken.kind = net::Kind::kRaft;
            reply.send(std::move(taken));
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
        return !format || (ours(format->group) && format->cluster == keys_.cluster());
    }

    // --- a turn's end: Guest ----------------------------------------------------------------------------------
    void prepare() override { carryOut(); }

    void carryOut() {
        server_->flush(now(), effects_, log_->full() ? 0 : 2);
        Effects now_due = std::move(effects_);
        effects_ = {};
        if (now_due.rows_refused) endForRows();
        if (now_due.write != 0) tasks_.spawn(append(now_due.write, std::move(now_due.log)));
        if (now_due.mend_log) tasks_.spawn(mendSoon());
        for (const std::string& line : now_due.said) log::error("{}", line);
        for (auto& f : now_due.frames) sendFrame(f.to, std::move(f.body));
        if (now_due.flush_rows != 0) tasks_.spawn(flushFor(now_due.flush_rows));
        open_.answer(now_due);
        if (server_->behind() || server_->wantsTurn() || rows_->wantsSettling()) behind_.pulse();
        for (auto& f : now_due.fetches) tasks_.spawn(fetch(std::move(f)));
        for (const GroupId group : now_due.freed) tasks_.spawn(upkeep_->giveBack(group));
        for (auto& c : now_due.calls) tasks_.spawn(call(c.group, c.to, std::move(c.body), c.token));
        for (auto& t : now_due.tells) tasks_.spawn(tell(t.group, std::move(t.address), std::move(t.body), t.token));
    }

    Task<> append(u64 write, std::vector<RecordToWrite> records) {
        auto done = co_await log_->append(std::move(records));
        if (!done) {
            // Without a log there is no promise to make. A restart replays what was promised.
            log::error("log cannot be written, ending why=\"{}\"", done.error().message());
            ::_exit(1);
        }
        lastAppend_ = ring_.now();
        server_->durable(now(), write, effects_);
        mendedForGood();
        presence_.note(*server_);
        ring_.prepareSoon(*this);
        co_return Ok{};
    }
    // Without rows there is no answer to give. A restart replays what was applied.
    [[noreturn]] void endForRows() {
        log::error("rows cannot be written, ending dir={} why=\"{}\"", dir_.rowsPath(), rows_->trouble());
        ::_exit(1);
    }
    // What was applied goes down to RocksDB. False: it has no room just now.
    bool settle() { return wentDown(rows_->settle()); }
    bool wentDown(HostRows::Settled settled) {
        if (settled == HostRows::Settled::kRefused) endForRows();
        return settled == HostRows::Settled::kYes;
    }
    Task<> flushFor(u64 number) {
        while (!settle()) {
            Sleep wait(ring_, 50 * kMillisecond);
            co_await wait;
        }
        bool fine = false;
        auto job = offload_.run([&] { fine = kv_->flush(); });
        co_await job;
        if (!fine) {
            log::error("rows cannot be flushed, ending dir={}", dir_.rowsPath());
            ::_exit(1);
        }
        server_->rowsFlushed(now(), number, effects_);
        ring_.prepareSoon(*this);
        co_return Ok{};
    }
    Task<> fetch(Effects::Fetch fetch) {
        if (fetch.recent) (void)wentDown(rows_->settle(server_->loopOf(fetch.group)));
        co_await upkeep_->fetch(std::move(fetch.job), fetch.recent);
        server_->fetched(now(), fetch.group, fetch.number, effects_);
        ring_.prepareSoon(*this);
        co_return Ok{};
    }
    // May be lost; a host that does not answer gets no more than a few at a time.
    void sendFrame(ServerId to, std::string body) {
        const net::Address address = peers_.addressOf(to);
        if (address.text.empty()) return peers_.lost();
        net::Message message;
        message.kind = net::Kind::kRaft;
        message.body = std::move(body);
        Way& way = ways_[to];
        const bool ask = ring_.now().value >= way.asked.value + kAskNs;
        if (!ask && pool_.post(address, std::move(message))) return;
        if (way.under_way >= kMostFrames) return;
        way.under_way++;
        way.asked = ring_.now();
        tasks_.spawn(carryFrame(to, address, std::move(message)));
    }
    // Now and then one is to be answered: of a connection that leads nowhere any more TCP would tell late.
    Task<> carryFrame(ServerId to, net::Address address, net::Message message) {
        const Monotonic asked = ring_.now();
        auto taken = co_await pool_.call(address, std::move(message), kSecond);
        ways_[to].under_way--;
        if (!taken) {
            if (taken.error().code == Code::OutcomeUnknown) pool_.drop(address, asked);
            peers_.lost();
            peers_.forget(to, address);
            log::debug("frame lost to={} why=\"{}\"", to.value, taken.error().message());
        }
        co_return Ok{};
    }
    Task<> call(GroupId group, GroupId to, std::string body, u64 token) {
        auto reply = co_await caller_.run(to, std::move(body), false);
        server_->heard(now(), group, token, reply, effects_);
        ring_.prepareSoon(*this);
        co_return Ok{};
    }
    Task<> tell(GroupId group, std::string address, std::string body, u64 token) {
        net::Message message;
        message.kind = net::Kind::kHost;
        message.body = std::move(body);
        net::Address to{address};
        auto reply = co_await pool_.call(to, std::move(message), 10 * kSecond);
        Result<std::string> heard = Error(Code::Unavailable);
        if (reply) heard = reply->body;
        else heard = reply.error();
        server_->heard(now(), group, token, heard, effects_);
        ring_.prepareSoon(*this);
        co_return Ok{};
    }

    // A follower's rows, and what this turn's answers are about: after its writes and frames have left, before the thread may
    // sleep.
    Task<> catchUps() {
        while (!stopping_) {
            Event::Waiter due = behind_.wait();
            (void)co_await due;
            if (server_->behind()) {
                server_->catchUp(now(), effects_);
                ring_.prepareSoon(*this);
            }
            if (rows_->wantsSettling()) settle();
            if (server_->wantsTurn()) ring_.prepareSoon(*this); // what has arrived since is heard before it
        }
        co_return Ok{};
    }

    // --- what goes on by itself -----------------------------------------------------------------------------------
    Task<> ticks() {
        while (!stopping_) {
            Sleep nap(ring_, server_->nextTickNs(ring_.now()));
            co_await nap;
            server_->tick(now(), effects_);
            presence_.note(*server_);
            if (server_->clockIsWrong() && ring_.now().value > clockSaid_.value + kMinute) {
                clockSaid_ = ring_.now();
                log::error(
                    "this machine's clock differs by more than a minute from most others; set it. Until then, other servers lead "
                    "its groups");
            }
            log_->noteProgress();
            if (log_->wantsMark() && !log_->full() && ring_.now().value - lastAppend_.value >= 50 * kMillisecond) {
                auto marked = co_await log_->markSynced();
                if (!marked) log::warn("log mark failed why=\"{}\"", marked.error().message());
            }
            ring_.prepareSoon(*this);
        }
        co_return Ok{};
    }
    void reportBrokenCopy() {
        log::error("a copy of a group does not work why=\"{}\"", server_->firstTrouble());
        server_->setTrouble("copy",
                            "Its copy of a metadata group does not work. If other servers have the group, replace this one.");
    }
    void noMonitor(const std::string& why) {
        log::error("nobody can watch this server why=\"{}\"", why);
        server_->setTrouble("monitor", fmt::format("{} cannot be watched: {}.", options_.name, why));
    }
    Task<> tellWatchers() {
        while (!stopping_) {
            net::Observed seen = observed(*server_, lag_, role_.kind, now());
            network_.observe(seen.samples);
            monitor_.publish(std::move(seen));
            Sleep nap(ring_, toNextMultiple(ring_.now(), net::kObserveNs));
            co_await nap;
        }
        co_return Ok{};
    }
    // It waits for nothing but the clock, because a disk that hangs is one cause of lag.
    Task<> watchLag() {
        while (!stopping_) {
            Sleep nap(ring_, toNextMultiple(ring_.now(), kSecond));
            co_await nap;
            lag_.look(*server_, directory_.map(), dir_.logId(), ring_.now());
            server_->setTrouble("lag", lag_.trouble());
        }
        co_return Ok{};
    }
    // Segments are dropped once every row of their entries is flushed (log_cut.h).
    Task<> flushes() {
        LogCut cut(options_.segment_bytes);
        i64 known = 0;
        while (!stopping_) {
            Sleep nap(ring_, cut.idle() ? toNextMultiple(ring_.now(), kFlushCheckNs) : kCutAskNs);
            co_await nap;
            // Without its folder RocksDB fails at a flush, for good; what it has in memory can be read until then.
            if (!log_->trouble().empty() || room_.folderLost()) continue;
            server_->freeLeftGroups(now(), directory_.map(), effects_); // the next tick carries that out
            // Who has a new group too is in flushed rows from the start: a start that finds no log asks that.
            const auto applied = server_->appliedIndexes();
            const i64 groups = std::count_if(applied.begin(), applied.end(), [](const auto& g) { return g.second.value > 0; });
            if (groups != known && settle()) {
                auto job = offload_.run([&] { known = kv_->flush() ? groups : known; });
                co_await job;
            }
            const LogCut::Do due = cut.next(*server_, log_->closedSegments(), ring_.now());
            if (server_->writes().carrying()) ring_.prepareSoon(*this);
            if (due == LogCut::Do::kFlush && settle()) {
                bool fine = false;
                auto job = offload_.run([&] { fine = kv_->flush(); });
                co_await job;
                if (fine) {
                    cut.flushed();
                } else {
                    cut.giveUp();
                    log::error("rows cannot be flushed, the log is kept dir={}", dir_.rowsPath());
                }
            } else if (due == LogCut::Do::kBegin) {
                auto begun = co_await log_->begin(); // votes that only the old segments have
                if (begun) cut.begun();
                else cut.giveUp();
            } else if (due == LogCut::Do::kDrop) {
                std::vector<u64> closed = cut.closed();
                auto gone = co_await log_->drop(std::move(closed));
                (void)gone;
                cut.dropped();
            }
        }
        co_return Ok{};
    }
    Ring& ring_;
    const HostOptions options_;
    const u64 cacheBytes_;
    const unsigned loops_;
    HostRole role_;
    net::Keys keys_;
    DataDir dir_;
    Offload offload_;
    RoomWatch room_;
    net::Credentials credentials_;
    net::Gate gate_;
    net::Server network_;
    net::Address told_; // to others: where this process is
    net::Monitor monitor_;
    net::Pool pool_;
    Directory directory_;
    net::GroupCaller caller_, registrar_; // of our machines, to other groups; of this process, to the registry
    RegistryPeers peers_;
    Presence presence_;
    ClusterLevel level_;
    MapFile map_;
    LagWatch lag_;
    std::unique_ptr<HostRows> rows_;
    store::KvRocksdb* kv_ = nullptr; // of rows_
    std::unique_ptr<RowsUpkeep> upkeep_;
    std::unique_ptr<Server> server_;
    std::unique_ptr<SegmentLog> log_;
    Effects effects_;
    bool mended_ = false; // perhaps without its last entries, and no entry that says so is durable yet
    OpenRequests open_{role_.requests};
    struct Way { // to another host
        u32 under_way = 0;
        Monotonic asked; // for an answer
    };
    std::map<ServerId, Way> ways_;
    TaskGroup tasks_;
    Event behind_;
    Monotonic lastAppend_, clockSaid_;
    bool stopping_ = false;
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
    waitForRoomToStart(dir->path(), dir->reservePath(), options.segment_bytes);
    if (auto empty = dir->setAside(); !empty) return fail(empty.error().detail); // of one that was given up
    auto ring = Ring::makeOrExit({.spin_ns = 30 * kMicrosecond});
    Signals signals(*ring);
    const Common common = options.common;
    auto registry = [common]() -> std::vector<std::string> {
        if (!common.registry.empty()) return common.registry;
        auto fresh = Config::find(common.config); // its ports may be others by now
        if (!fresh) return {};
        auto addresses = fresh->registry();
        if (!addresses) return {};
        return *addresses;
    };
    const auto local_disks = config->count("disks");
    const bool local = local_disks && *local_disks > 0;
    auto shell =
        std::make_unique<Shell>(*ring, options, std::move(role), *keys, *key, std::move(*dir), registry, *cache, *loops, local);
    if (auto opened = shell->open(); !opened) return fail(opened.error().message());
    shell->start();
    ring->spawn(endOnSignal(signals));
    ring->run();
    ::_exit(0);
}

} // namespace skua::raft
