#include "tests/sim/run.h"

#include <time.h>
#include "core/data/geometry.h"
#include "tests/sim/checks/verify.h"
#include "tests/sim/faults/disk_faults.h"
#include "tests/sim/faults/older_copy.h"
#include "tests/sim/faults/stranding.h"
#include "tests/sim/users/editors.h"
#include "tests/sim/users/intruder.h"
#include "tests/sim/users/lockers.h"
#include "tests/sim/users/photographers.h"
#include "tests/sim/users/tenants.h"
#include "tests/sim/users/uploaders.h"

namespace skua::sim {

namespace {

constexpr u32 kWorkers = 3, kRushWorkers = 8;
constexpr u64 kRushRest = 160 * kMillisecond; // at most, between two operations of a hand

// Of this machine: only told, nothing that happens depends on it.
u64 clockNow(clockid_t which) {
    timespec t{};
    clock_gettime(which, &t);
    return static_cast<u64>(t.tv_sec) * kSecond + static_cast<u64>(t.tv_nsec);
}

class Run {
public:
    Run(const RunOptions& options, Counts& counts)
        : options_(options),
          world_(options.seed, options.trace, counts),
          chaos_(draw()),
          // Braces draw from left to right with every compiler.
          cluster_{world_, options.bugs, shape(), policy(), !options.calm && world_.random.oneIn(3)} {}
    ~Run() {
        for (auto& w : workers_) w->end();
        if (admin_) admin_->die();
        if (strander_) strander_->die();
        if (disks_) disks_->end();
        if (lockers_) lockers_->end();
        if (tenants_) tenants_->end();
        if (editors_) editors_->end();
        if (intruder_) intruder_->end();
        if (uploaders_) uploaders_->end();
        if (photographers_) photographers_->end();
        for (auto& m : cluster_.machines) m->crash();
        for (auto& s : cluster_.services) s->crash();
        // Their tasks end by their limits.
        for (int i = 0; i < 1000 && world_.step(); i++) {}
        world_.runUntil(world_.now() + 20 * kMinute);
    }

    RunResult go() {
        story();
        RunResult result = rush_;
        result.seconds = world_.now() / kSecond;
        result.events = world_.events;
        result.operations = crew_.operations;
        result.answers = answers();
        result.print = world_.print();
        return result;
    }

private:
    // Each seed is bad in its own way.
    Faults draw() {
        Faults f;
        if (options_.calm) return f;
        if (options_.rush) { // what leaves them time to do something; rushChaos() has more
            f.repeat = 10;
            f.crashes = true;
            return f;
        }
        const u32 some[] = {0, 2, 10, 40};
        f.lose = some[world_.random.below(4)];
        f.repeat = some[world_.random.below(4)];
        f.delay = some[world_.random.below(4)];
        f.slow_disk = some[world_.random.below(3)];
        const u64 latencies[] = {300 * kMicrosecond, 300 * kMicrosecond, 10 * kMillisecond, 150 * kMillisecond};
        f.latency = latencies[world_.random.below(4)];
        f.crashes = !world_.random.oneIn(5);
        f.crash_busy = some[world_.random.below(4)];
        f.late_votes = world_.random.oneIn(3) ? 300 : 0;
        return f;
    }
    Shape shape() {
        Shape s;
        s.replicas = world_.random.oneIn(5) ? 1 : 3;
        s.shards = static_cast<u16>(2 + world_.random.below(3));
        s.shard_processes = s.replicas == 1 ? 1 + static_cast<u32>(world_.random.below(3)) : 3 + world_.random.oneIn(3);
        s.services = 4 + static_cast<u32>(world_.random.below(2));
        const u64 paces[] = {1, 2, 4, 4};
        s.pace = paces[world_.random.below(4)];
        const std::size_t kept[] = {2'000, 20'000, 16u << 20};
        s.keep_bytes = kept[world_.random.below(3)];
        if (world_.random.oneIn(3)) s.keep_total_bytes = 40'000;
        s.part_bytes = world_.random.oneIn(2) ? 2'000 : 1u << 20;
        if (options_.rush) s.replicas = s.shard_processes = 3, s.pace = 1, s.keep_bytes = 16u << 20, s.part_bytes = 1u << 20;
        if (options_.seed % 3 == 0 && !options_.calm && !options_.rush) {
            s.domains = 3 + static_cast<u32>(own_.below(3));
            // With one disk in a failure domain, its blocks may have no other place.
            s.services = s.domains == 3 ? 4 + static_cast<u32>(own_.below(3)) : 6;
        }
        return s;
    }
    static Policy policy() {
        Policy p = geometry::defaultPolicy(4);
        p.retention = kHour + 1;
        return p;
    }

    void story() {
        // A member that was away is sent much at once. Lockers and editors, in the even seeds, log more than workers.
        const bool newest = options_.uploads || options_.snapshots; // They need the newest level.
        if (options_.rush || newest || options_.seed % 2 == 0) cluster_.segment_bytes = 4u << 20;
        if (!options_.rush && !options_.calm && !newest && cluster_.releases.oneIn(3)) cluster_.beginMixed();
        cluster_.start(world_.random.oneIn(3) ? chaos_ : Faults{});
        makeArenas();
        world_.tell("faults lose={} repeat={} delay={} slow={} crashes={} drift={}", chaos_.lose, chaos_.repeat, chaos_.delay,
                    chaos_.slow_disk, chaos_.crashes, cluster_.drifting);
        // Seeds differ in how much happens at once, and on the same names.
        const u64 rests[] = {300 * kMicrosecond, 3 * kMillisecond, 30 * kMillisecond};
        crew_.rest_ns = rests[world_.random.below(3)];
        crew_.stops = options_.calm ? 0 : 4;
        crew_.theme = world_.random.below(4);
        const u32 shares[] = {150, 333, 700};
        crew_.together = shares[world_.random.below(3)];
        const u32 hands = 1 + static_cast<u32>(world_.random.below(2));
        const u32 often = 4 + static_cast<u32>(world_.random.below(30));
        if (!options_.calm)
            crew_.began = [this, often] {
                if (outage_ != 0 && --outage_ == 0)
                    world_.after(own_.below(2 * kMillisecond), [this] {
                        if (!healed_) cluster_.losePower();
                    });
                if (!healed_ && world_.random.oneIn(often))
                    world_.after(world_.random.below(2 * kMillisecond), [this] {
                        if (!healed_) chaos();
                    });
            };
        if (options_.rush) {
            crew_.rest_ns = kRushRest, crew_.rests_long = false;
            crew_.together = 100, crew_.most_load = 4, crew_.stops = 0, crew_.began = {};
        }
        for (u32 i = 0; i < workers(); i++) {
            workers_.push_back(std::make_unique<Worker>(cluster_, crew_, i + 1, *arenas_[i + 1], *arenas_[0]));
            workers_.back()->left = options_.rush ? ~0u : options_.operations;
            workers_.back()->hands = options_.rush ? 3 : hands;
            workers_.back()->begin();
        }
        world_.faults = chaos_;
        if (cluster_.spans) {
            disks_ = std::make_unique<DiskFaults>(cluster_);
            disks_->begin();
        }
        if (options_.seed % 4 == 2 && !options_.rush && !cluster_.mixed) {
            lockers_ = std::make_unique<Lockers>(cluster_);
            lockers_->begin();
        }
        if (options_.seed % 2 == 1 && !options_.rush && !cluster_.mixed) {
            tenants_ = std::make_unique<Tenants>(cluster_);
            tenants_->begin();
        }
        if (options_.seed % 4 == 0 && !options_.rush) editors_ = std::make_unique<Editors>(cluster_);
        if (options_.uploads) uploaders_ = std::make_unique<Uploaders>(cluster_);
        if (options_.snapshots) photographers_ = std::make_unique<Photographers>(cluster_);
        const u32 level = newest ? kLevel : levelFor(Feature::kVolumes); // of the intruder's requests
        if (!otherVolume_.none()) intruder_ = std::make_unique<Intruder>(cluster_, otherVolume_, arenas_, level);
        if (options_.seed % 8 == 7 && chaos_.crashes && cluster_.replicas == 3 && !options_.rush) {
            strander_ = std::make_shared<ClientLife>(cluster_, ++cluster_.nodes, net::CallerLimits(), 0);
            strander_->self = strander_;
            strander_->tasks.spawn(strandLeader(cluster_, *strander_));
        }
        if (options_.seed % 16 == 10 && chaos_.crashes && cluster_.replicas > 1 && !options_.rush) putBackOlderCopy(cluster_);
        if (options_.seed % 16 == 1 && !options_.calm && !options_.rush) cluster_.leadWalls();
        // The follower lags for so long that it needs rows, which the leader then does not have.
        if (options_.seed % 8 == 5 && chaos_.crashes && !options_.rush)
            world_.after(kSecond, [this] { cluster_.cornerOne(20 * kSecond); });
        chaosSoon();
        if (cluster_.mixed) upgradesSoon();
        if (!options_.calm) nights_ = 1 + static_cast<u32>(world_.random.below(2));
        if (chaos_.crashes && !options_.rush && own_.oneIn(3)) outage_ = 1 + own_.below(u64{workers()} * options_.operations);
        if (options_.rush) rush();
        if (!done(12 * kHour)) world_.fail("the workers did not come to an end within 12 hours");
        heal();
        if (!done(kHour)) world_.fail("nothing fails any more, and the workers did not come to an end within an hour");
        for (auto& w : workers_) w->end();
        // Messages that are still somewhere arrive, or are too old.
        world_.quiet = false;
        cluster_.night(false);
        world_.runUntil(world_.now() + 4 * kMinute);
        if (!world_.runUntil([this] { return atRest(cluster_); }, kMinute))
            world_.fail("transactions or messages between shards do not come to an end");
        world_.tell("at rest");
        if (disks_) repaired();
        agree();
        verifyInvariants(cluster_);
        for (auto& a : arenas_) verifyTree(cluster_, *a);
        if (photographers_) {
            passNight(4 * kHour); // Past versions end, and their blocks are erased.
            photographers_->conclude();
        }
        passNight(world_.seed() % 8 == 0 ? 28 * kHour : 4 * kHour);
        verifyNoSnapshots(cluster_);
        if (world_.seed() % 8 == 0 && !options_.uploads) verifyNothingLeft(cluster_); // Uploads stay for a week.
    }

    void passNight(u64 ns) {
        world_.quiet = true;
        cluster_.night(true);
        world_.runUntil(world_.now() + ns);
        world_.quiet = false;
        cluster_.night(false);
        world_.runUntil(world_.now() + kMinute);
        agree();
        verifyInvariants(cluster_);
    }

    // Timed: the load, and the check of each answer. Not the cluster's start before, nor the hours and checks after it.
    void rush() {
        nights_ = 0;
        const u64 answers_before = answers(), real = clockNow(CLOCK_MONOTONIC), processor = clockNow(CLOCK_PROCESS_CPUTIME_ID);
        world_.runUntil(world_.now() + kRush);
        rush_.rush_real_ns = clockNow(CLOCK_MONOTONIC) - real;
        rush_.rush_processor_ns = clockNow(CLOCK_PROCESS_CPUTIME_ID) - processor;
        rush_.rush_answers = answers() - answers_before;
        for (auto& w : workers_) w->left = 0;
    }

    void repaired() {
        if (!world_.runUntil([this] { return disks_->over(); }, kHour))
            world_.fail("a lost or drained disk was not emptied within an hour: " + cluster_.spans->trouble());
        disks_->end();
        for (u32 s = 0; !cluster_.spans->trouble().empty() || !atRest(cluster_); s++) {
            if (s == 1200) world_.fail("not everything was repaired within 20 minutes: " + cluster_.spans->trouble());
            world_.runUntil(world_.now() + kSecond);
        }
    }

    void agree() {
        std::string behind;
        for (u32 s = 0; s < 60; s++) {
            behind = whoIsBehind(cluster_);
            if (behind.empty()) return;
            world_.runUntil(world_.now() + kSecond);
        }
        world_.fail("replicas do not come to the same within a minute: " + behind);
    }

    // The roots of the arenas, without faults, by a client of ours.
    void makeArenas() {
        net::CallerLimits limits;
        auto life = std::make_shared<ClientLife>(cluster_, ++cluster_.nodes, limits, 0);
        life->self = life;
        bool made = false;
        life->tasks.spawn(makeRoots(*life, made));
        if (!world_.runUntil([&] { return made; }, kMinute))
            world_.fail("the first directories could not be made within a minute");
        life->die();
    }
    Task<InodeId> makeVolume(ClientLife& life, int number) {
        const cdc::MakeVolume request{{kRoot, fmt::format("volume-{}", number)}, {}};
        for (;;) {
            const auto made = co_await life.client.metadata.caller.mutate(kCoordinatorGroup, request);
            if (made) co_return made->made.inode;
            if (made.code() != Code::NotSupported) world_.fail("no volume: " + made.error().message());
            co_await sleepFor(life.clock, 100 * kMillisecond); // the coordinator has not reached its level yet
        }
    }
    Task<> makeRoots(ClientLife& life, bool& made) {
        auto started = co_await life.client.start(kMinute);
        if (!started) world_.fail("no map: " + started.error().message());
        InodeId top = kRoot;
        if ((options_.seed % 8 == 3 || options_.seed % 8 == 6) && !options_.rush && !cluster_.mixed) {
            otherVolume_ = co_await makeVolume(life, 0);
            top = cluster_.volume = co_await makeVolume(life, 1);
        }
        for (u32 i = 0; i <= workers(); i++) {
            const std::string name = i == 0 ? "shared" : "own-" + std::to_string(i);
            auto root = co_await life.client.metadata.names.mkdir(top, name, 0755, client::Owner());
            if (!root) world_.fail("mkdir " + name + ": " + root.error().message());
            std::vector<std::string> names{"a", "b", "c"};
            if (i != 0) names = {"d", "e", "f", "g", "h"};
            arenas_.push_back(std::make_unique<Arena>(world_, name, root->inode, names));
        }
        made = true;
    }

    u32 workers() const { return options_.rush ? kRushWorkers : kWorkers; }
    u64 answers() const {
        u64 all = 0;
        for (const auto& a : arenas_) all += a->checker.answers();
        return all;
    }

    bool done(u64 limit_ns) {
        return world_.runUntil(
            [this] {
                for (const auto& w : workers_)
                    if (!w->idle()) return false;
                return true;
            },
            limit_ns);
    }

    void chaosSoon() {
        if (options_.calm) return;
        const u64 pause = world_.quiet    ? world_.random.between(kMinute, 20 * kMinute)
                          : options_.rush ? world_.random.between(kSecond, 3 * kSecond)
                                          : world_.random.between(kSecond, 40 * kSecond);
        world_.after(pause, [this] {
            if (healed_) return;
            chaos();
            chaosSoon();
        });
    }
    void upgradesSoon() {
        world_.after(cluster_.releases.below(20 * kSecond), [this] {
            if (healed_ || cluster_.ready) return;
            cluster_.upgradeOne();
            upgradesSoon();
        });
    }
    // One thing after the other, so that most groups have a majority most of the time.
    void rushChaos() {
        switch (world_.random.below(5)) {
            case 0: return cluster_.crashOne();
            case 1: return cluster_.crashLeader();
            case 2: return cluster_.cutOne();
            case 3: return cluster_.stopOne();
            default:
                world_.faults.lose = world_.faults.delay = world_.faults.slow_disk = 20;
                world_.after(20 * kMillisecond,
                             [this] { world_.faults.lose = world_.faults.delay = world_.faults.slow_disk = 0; });
        }
    }
    void chaos() {
        if (options_.rush) return rushChaos();
        if (nights_ > 0 && world_.random.oneIn(15)) {
            nights_--;
            const u64 hours = world_.random.between(10 * kMinute, 3 * kHour);
            world_.count("fault hours pass");
            world_.tell("night s={}", hours / kSecond);
            crew_.night = world_.now() + hours;
        }
        Worker* w = workers_[world_.random.below(workers_.size())].get();
        if (crew_.stops > 0 && world_.random.oneIn(25))
            return crew_.stops--,
                   w->stop(world_.random.oneIn(3) ? world_.random.below(3 * kHour) : world_.random.below(8 * kMinute));
        if (!chaos_.crashes) return;
        const u64 what = world_.random.below(27);
        if (what < 8) return cluster_.crashOne();
        if (what < 10) return cluster_.crashLeader();
        if (what < 11) return cluster_.crashGroup();
        if (what < 13) return cluster_.cutOne();
        if (what < 15) return cluster_.cutLeader();
        if (what < 16) return cluster_.stopOne();
        if (what == 17) return cluster_.emptyOne();
        if (what == 20) return cluster_.fillOne();
        if (what == 24) return cluster_.breakOne();
        if (what > 24) return cluster_.spoilOne();
        if (what == 21) return cluster_.flipOne();
        if (what == 22) return cluster_.cornerOne();
        if (what == 23) return replaceOne();
        if (what < 17) return cluster_.drifting ? cluster_.jumpWall() : cluster_.stopOne();
        w->crash();
        world_.after(world_.random.below(5 * kSecond), [w] { w->begin(); });
    }

    // A leader's server, alive, is replaced by one that is new: groups lose the leader that says so to them.
    void replaceOne() {
        Machine* old = cluster_.leaderOf(cluster_.anyGroup());
        if (!old || old->role == registry::ServerRole::kRegistry || replaced_ || cluster_.replicas == 1 || !cluster_.mended())
            return;
        replaced_ = true;
        world_.count("fault server replaced");
        const Machine& fresh = cluster_.addSpare(*old);
        world_.tell("{} is to be replaced by {}", old->name, fresh.name);
        net::CallerLimits limits;
        admin_ = std::make_shared<ClientLife>(cluster_, ++cluster_.nodes, limits, 0, true);
        admin_->self = admin_;
        admin_->tasks.spawn(replaceServer(*admin_, old->name, fresh.name));
    }
    Task<> replaceServer(ClientLife& life, std::string old, std::string fresh) {
        for (bool started = false; !started && !life.dead;) {
            auto start = co_await life.client.start(10 * kMinute);
            started = start.has_value();
        }
        for (bool done = false; !done && !life.dead;) {
            Sleep nap(life.clock, kSecond);
            co_await nap;
            registry::GetMap get;
            auto reply = co_await life.client.metadata.caller.query(kRegistryGroup, get);
            if (!reply || !reply->map) continue;
            registry::ReplaceServer replace;
            for (const registry::ServerRow& row : reply->map->servers) {
                if (row.name == old) replace.id = row.id;
                if (row.name == fresh) replace.with = row.id;
            }
            if (replace.with.value == 0) continue;
            auto told = co_await life.client.metadata.caller.mutate(kRegistryGroup, replace);
            done = told.has_value();
        }
    }

    void heal() {
        world_.tell("all is well from now on");
        healed_ = true;
        world_.faults = Faults{};
        crew_.night = 0;
        crew_.nights = false;
        world_.quiet = false;
        cluster_.night(false);
        if (strander_) strander_->die();
        if (disks_) disks_->heal();
        if (lockers_) lockers_->end();
        if (tenants_) tenants_->end();
        if (editors_) editors_->end();
        if (intruder_) intruder_->end();
        if (uploaders_) uploaders_->end();
        if (photographers_) photographers_->rest();
        cluster_.network.heal();
        for (auto& m : cluster_.machines) m->kv.unspoil();
        cluster_.upgradeAll();
        cluster_.startAll();
        for (auto& w : workers_) w->begin();
        // Who was told of failures before is patient; messages under way arrive.
        world_.runUntil(std::max(cluster_.stoppedUntil, world_.now() + 5 * kMinute));
        crew_.strict = true;
        for (auto& w : workers_) w->left = 12;
    }

    const RunOptions options_;
    // Seeds without an outage, or without lost disks, go as they would without these faults.
    Random own_{options_.seed ^ 0x706f776572};
    World world_;
    const Faults chaos_;
    Crew crew_;
    Cluster cluster_;
    std::vector<std::unique_ptr<Arena>> arenas_;
    std::vector<std::unique_ptr<Worker>> workers_;
    u32 nights_ = 0;
    u64 outage_ = 0;      // all lose power as the operation of that number begins; 0: never
    bool healed_ = false; // no new faults
    bool replaced_ = false;
    RunResult rush_;
    std::shared_ptr<ClientLife> admin_, strander_;
    std::unique_ptr<DiskFaults> disks_;
    std::unique_ptr<Lockers> lockers_;
    std::unique_ptr<Tenants> tenants_;
    std::unique_ptr<Editors> editors_;
    std::unique_ptr<Intruder> intruder_;
    std::unique_ptr<Uploaders> uploaders_;
    std::unique_ptr<Photographers> photographers_;
    InodeId otherVolume_; // the intruder's
};

} // namespace

RunResult run(const RunOptions& options, Counts& counts) { return Run(options, counts).go(); }

const std::vector<std::string>& mustHappen() {
    static const std::vector<std::string> all{"fault message lost",
                                              "fault answer lost",
                                              "fault message repeated",
                                              "fault message delayed",
                                              "fault message cut off",
                                              "fault connection refused",
                                              "fault crash of registry",
                                              "fault crash of cdc",
                                              "fault crash of shard",
                                              "fault crash of blocks",
                                              "fault crash of a client",
                                              "fault crash while busy",
                                              "fault crash of a leader",
                                              "fault crash of a voter",
                                              "fault question for a vote late",
                                              "fault offer of rows late",
                                              "fault server comes back empty",
                                              "fault server replaced",
                                              "a replaced server begins anew",
                                              "fault metadata disk full",
                                              "fault metadata disk broken",
                                              "a broken disk ended its process",
                                              "fault flipped byte in a log",
                                              "fault durable writes of a log lost",
                                              "fault folder put back from an older copy",
                                              "damaged log set aside",
                                              "fault rows lost",
                                              "fault leader stranded",
                                              "fault rows spoilt",
                                              "fault crash while a snapshot is installed",
                                              "fault crash of a whole group",
                                              "fault crash of a majority",
                                              "fault power lost by all",
                                              "fault leader hears nobody",
                                              "fault leader is not heard",
                                              "fault leader cut off",
                                              "fault metadata process stopped",
                                              "fault wall clock jumped",
                                              "fault all wall clocks ahead",
                                              "fault wall clock hours off",
                                              "entries applied by another replica",
                                              "rows compared",
                                              "fault a client stopped",
                                              "entries replayed",
                                              "fault crash with log writes under way",
                                              "fault torn log write",
                                              "fault flipped byte in an unacknowledged log write",
                                              "log segments filled",
                                              "log segments dropped",
                                              "fault crash after durable, before applied",
                                              "fault unsynced blocks lost",
                                              "fault block disk lost",
                                              "fault block disk full",
                                              "fault blocks lost by a disk",
                                              "fault blocks corrupted by a disk",
                                              "fault disk drained",
                                              "a drain is cancelled",
                                              "a drained disk is removed",
                                              "a lost disk is dead by its silence",
                                              "blocks repaired",
                                              "a repair does not succeed",
                                              "a repaired block is given back",
                                              "fault slow write",
                                              "fault address changed",
                                              "fault hours pass",
                                              "a server is upgraded",
                                              "a server goes back to the release before",
                                              "heard NoSpace",
                                              "heard OutcomeUnknown",
                                              "heard Expired",
                                              "spans staged",
                                              "block left out",
                                              "a file is locked",
                                              "fault a client stopped while it has a lock",
                                              "fault crash of a client that has a lock",
                                              "a lock goes to another client after its session has ended",
                                              "a client hears that its lock has ended",
                                              "an intruder tries a request",
                                              "garbage erased",
                                              "sweep: keep",
                                              "sweep: referenced",
                                              "sweep: dead"};
    return all;
}

} // namespace skua::sim
