// Measures how soon the leader of a shard knows all the work after a disk has died, and how long the answers of a sweep take: the
// production rows of files with one span of 4+2 each, in one process, without disks and sockets.
//
//   repair_measure [FILES]      1,000,000; rows in a folder of their own in /tmp
//
// Each file has a block on the disk that dies. The leader is called as a host calls it while requests arrive, every 50 ms.
// Between the calls nothing happens, so that time is counted and not waited for. Other seconds are of the processor. Prints one
// line of JSON.
#include <unistd.h>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <memory>
#include "core/net/group_caller.h"
#include "core/store/kv_rocksdb.h"
#include "raft/host/server.h"
#include "shard/schema.h"
#include "shard/state.h"

using namespace skua;
using namespace skua::shard;

namespace {

constexpr u32 kDisks = 12, kDying = 1;
constexpr u64 kTogether = 4096;            // blocks in one question of a sweep
constexpr u64 kLongest = kHour;            // for the search
constexpr ReservationId kEnded{5};         // the client's, which has ended
constexpr Geometry kWide{4, 2, 256 << 10}; // 4+2
constexpr u32 kLength = 1 << 20;           // of each file
constexpr Wall kStarted{1'700'000'000 * kSecond};

struct Nobody final : raft::Leader {
    void propose(std::string) override {}
    void call(GroupId, std::string, u64) override {}
    void tellHost(std::string, std::string, u64) override {}
    Random& random() override { return rng; }
    Random rng{1};
};

double residentMib() {
    std::ifstream statm("/proc/self/statm");
    u64 size = 0, resident = 0;
    statm >> size >> resident;
    return static_cast<double>(resident * static_cast<u64>(::sysconf(_SC_PAGESIZE))) / (1 << 20);
}

// Of this thread: others use the machine, too.
u64 processorNs() {
    timespec t{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return static_cast<u64>(t.tv_sec) * kSecond + static_cast<u64>(t.tv_nsec);
}

ContentId contentOf(u64 file) { return ContentId::make(file + 1, ShardId{0}); }
// Block 0 is on the disk that dies, the others are on five of the others.
BlockId blockOf(u64 file, u32 index) { return {contentOf(file), kEnded, index}; }

registry::ClusterMap mapWith(registry::DiskState state) {
    registry::ClusterMap map;
    for (u32 id = 1; id <= kDisks; id++) {
        registry::ServerRow server;
        server.id = {id};
        server.domain = "d" + std::to_string(id);
        map.servers.push_back(server);
        map.disks.push_back({.id = {id},
                             .server = {id},
                             .disk_class = {},
                             .capacity = 0,
                             .state = id == kDying ? state : registry::DiskState::kUp,
                             .incarnation = {1}});
    }
    return map;
}

struct World {
    explicit World(store::Kv& kv) : rows(kv) {
        ShardConfig config;
        config.cluster = keys.cluster();
        config.shards = 1;
        store::Transaction t(rows);
        shard.format(t, now, wire::encode(config));
        Counters::put(t, {}, {.last_reservation = kEnded.value, .last_id = 1ull << 32});
        CHECK(rows.write(t.writes()));
        disks->install(mapWith(registry::DiskState::kUp));
        shard.started(rows, now, nobody);
    }
    void fill(u64 files) {
        for (u64 file = 0; file < files;) {
            store::Transaction t(rows);
            for (const u64 end = std::min(files, file + 1000); file < end; file++) {
                SpanRecord span;
                span.length = kLength;
                span.geometry = kWide;
                for (u32 i = 0; i < kWide.blocks(); i++) {
                    const BlockServiceId disk{i == 0 ? kDying : static_cast<u32>(2 + (file + i) % (kDisks - 1))};
                    span.blocks.push_back({blockOf(file, i), disk, file * 31 + i, false});
                    OnServices::put(t, {disk, contentOf(file)}, {1});
                }
                SpanRows::put(t, {contentOf(file), 0}, span);
            }
            CHECK(rows.write(t.writes()));
        }
        CHECK(rows.flush());
    }
    template <class Op>
    typename Op::Reply ask(const Op& op) {
        const auto answer = shard.query(rows, now, {{}, {}, true, false, net::encodeRequest(op)}, true);
        CHECK(answer && answer->error.code == Code::Ok);
        typename Op::Reply reply;
        CHECK(wire::decode(answer->body, reply));
        return reply;
    }
    void pass(u64 ns) {
        now.wall.value += ns;
        now.age.value += ns;
    }

    const net::Keys keys{ClusterId{1}, MacKey{1, 2, 3}};
    store::Kv& rows;
    std::shared_ptr<Disks> disks = std::make_shared<Disks>();
    Shard shard{keys, disks};
    Nobody nobody;
    raft::Time now{kStarted, {kHour}};
};

struct Search {
    u64 spans = 0, longest_ns = 0; // of one call
    double seconds = 0, busy = 0, mib = 0;
};

Search searchAfterDeath(World& world) {
    Search s;
    const double before = residentMib();
    const u64 began = world.now.age.value;
    world.disks->install(mapWith(registry::DiskState::kDead));
    for (bool complete = false; !complete && world.now.age.value < began + kLongest;) {
        const u64 called = processorNs();
        world.shard.lead(world.rows, world.now, world.nobody);
        const u64 took = processorNs() - called;
        s.busy += static_cast<double>(took) / 1e9;
        s.longest_ns = std::max(s.longest_ns, took);
        world.pass(std::max(took, raft::kTickNs));
        const GetRepairs::Reply reply = world.ask(GetRepairs{});
        complete = reply.complete;
        s.spans = reply.spans;
    }
    s.seconds = static_cast<double>(world.now.age.value - began) / 1e9;
    s.mib = residentMib() - before;
    return s;
}

// A healthy disk asks about all its blocks, none of which is garbage.
double sweepSeconds(World& world, u64 blocks) {
    const u64 began = processorNs();
    for (u64 file = 0; file < blocks;) {
        Fate ask{{kDying}, {}};
        for (const u64 end = std::min(blocks, file + kTogether); file < end; file++) ask.blocks.push_back(blockOf(file, 0));
        for (const FateOf fate : world.ask(ask).fates) CHECK(fate == FateOf::kReferenced);
    }
    return static_cast<double>(processorNs() - began) / 1e9;
}

} // namespace

int main(int argc, char** argv) {
    const u64 files = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 1'000'000;
    const std::string dir = "/tmp/repair_measure-" + std::to_string(::getpid());
    std::filesystem::create_directories(dir);
    {
        auto kv = store::KvRocksdb::open(dir);
        if (!kv) return std::fprintf(stderr, "%s\n", kv.error().message().c_str()), 1;
        World world(**kv);
        world.fill(files);
        const double sweep = sweepSeconds(world, files); // fills the cache of the rows, too, which is not the search's memory
        const Search s = searchAfterDeath(world);
        std::printf(
            "{\"files\": %llu, \"found\": %llu, \"search_s\": %.2f, \"search_busy_s\": %.2f, \"longest_call_ms\": %.1f, "
            "\"search_mib\": %.1f, \"fate_s\": %.2f}\n",
            static_cast<unsigned long long>(files), static_cast<unsigned long long>(s.spans), s.seconds, s.busy,
            static_cast<double>(s.longest_ns) / 1e6, s.mib, sweep);
    }
    std::filesystem::remove_all(dir);
    return 0;
}
