// Measures what a create costs the replicas of a shard: pure servers with the production rows, and frames between them, without
// disks and sockets. Processor time a create, so that it tells something on a busy machine too; under
// `valgrind --tool=callgrind` even more.
//
//   apply_measure [CREATES [BYTES [REPLICAS [VOLUMES [SNAPSHOTS]]]]]
//
// By default, it makes 100,000 files of 0 bytes with one replica, whose rows are in /tmp. With VOLUMES, the shard has so many
// volumes, and a key that is confined to the last one makes the files. With SNAPSHOTS, their volume has so many.
#include <sys/resource.h>
#include <unistd.h>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include "core/store/kv_rocksdb.h"
#include "core/store/row_buffer.h"
#include "raft/host/server.h"
#include "shard/state.h"

using namespace skua;
using namespace skua::raft;

namespace {

constexpr GroupId kShard{0x20000};
constexpr u64 kInFlight = 32; // per turn

double processorSeconds() {
    rusage u{};
    ::getrusage(RUSAGE_SELF, &u);
    return static_cast<double>(u.ru_utime.tv_sec + u.ru_stime.tv_sec) +
           static_cast<double>(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
}

struct Host {
    Host(store::Kv& below, const net::Keys& keys, u32 number) : rows(below) {
        ServerOptions o;
        o.seed = o.store = o.process = number;
        server = std::make_unique<Server>(rows, [&keys](GroupId) { return std::make_unique<shard::Shard>(keys); }, std::move(o));
    }
    store::RowBuffer rows;
    Effects out;
    std::unique_ptr<Server> server;
};

struct World {
    Moment now() { return {Monotonic{clock}, Wall{1'700'000'000 * kSecond + clock}}; }
    void add(store::Kv& below) {
        hosts.push_back(std::make_unique<Host>(below, keys, static_cast<u32>(hosts.size() + 1)));
        hosts.back()->server->begin(now(), hosts.back()->out);
    }
    void format() {
        Format format;
        format.group = kShard;
        format.cluster = ClusterId{1};
        format.made = Wall{5};
        for (u32 i = 1; i <= hosts.size(); i++) format.members.push_back({ServerId{i}, i});
        shard::ShardConfig config;
        config.shards = 1;
        format.config.value = wire::encode(config);
        for (auto& h : hosts) h->server->hostRequest(now(), 0, net::encodeRequest(format), h->out);
        while (!leader) {
            clock += kTickNs;
            for (auto& h : hosts) h->server->tick(now(), h->out);
            settle();
            for (auto& h : hosts)
                if (h->server->leads(kShard)) leader = h.get();
        }
    }
    // Until nothing more happens.
    void settle() {
        for (bool busy = true; busy;) {
            busy = false;
            for (auto& h : hosts) {
                h->server->flush(now(), h->out);
                const Effects due = std::exchange(h->out, {});
                for (const auto& f : due.frames) hosts[f.to.value - 1]->server->frame(now(), f.body, hosts[f.to.value - 1]->out);
                if (due.write != 0) h->server->durable(now(), due.write, h->out);
                if (h->server->behind()) h->server->catchUp(now(), h->out);
                if (h->rows.wantsSettling()) CHECK(h->rows.settle());
                busy |= due.write != 0 || !due.frames.empty();
                for (const auto& r : due.replies) heard(r.reply);
            }
        }
    }
    void heard(const net::GroupReply& reply) {
        if (reply.error.code != Code::Ok) {
            std::fprintf(stderr, "refused: %s\n", reply.error.message().c_str());
            std::exit(1);
        }
        age = reply.age;
        last = reply.body.value;
    }
    template <class R>
    void ask(const R& request, bool server = false) {
        net::GroupRequest r;
        r.group = kShard;
        r.client = ClientId{7};
        r.request = RequestId{++requests};
        r.lowest = RequestId{requests > kInFlight ? requests - kInFlight : 1};
        r.base = age;
        r.body.value = net::encodeRequest(request);
        leader->server->arrive(requests, {1, server, kLevel, server ? nullptr : limits}, wire::encode(r), leader->out);
    }
    void raiseLevel() {
        for (auto& h : hosts) h->server->setReadyLevel(kLevel);
        while (leader->server->leastLevel() < kLevel) (void)answer();
    }
    void makeVolume(u64 number) {
        dir = InodeId::make(InodeType::kDirectory, 100 + number, ShardId{0});
        ask(shard::Step{TxnId{number}, 0, TxnId{number}, shard::CreateDir{dir, kRoot, 0755, 0, 0, dir}}, true);
        (void)answer();
        limits = std::make_shared<const net::Limits>(net::Limits{"key", dir, net::kAllRights, {}});
    }
    void takeSnapshot(SnapshotId number) {
        const InodeId volume = limits ? dir : InodeId{};
        ask(shard::Freeze{volume, number}, true);
        (void)answer();
        ask(shard::Cut{volume, number}, true);
        (void)answer();
    }
    // Carries out what was asked; the last answer.
    const std::string& answer() {
        settle();
        clock += kMillisecond;
        if (clock >= ticked + kTickNs) {
            for (auto& h : hosts) h->server->tick(now(), h->out);
            ticked = clock;
        }
        return last;
    }

    const net::Keys keys{ClusterId{1}, MacKey{1, 2, 3}};
    std::vector<std::unique_ptr<Host>> hosts;
    Host* leader = nullptr;
    u64 clock = kHour, ticked = 0, requests = 0;
    InodeId dir = kRoot;
    net::LimitsPtr limits;
    Age age;
    std::string last;
};

} // namespace

int main(int argc, char** argv) {
    const u64 creates = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 100'000;
    const u64 bytes = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 0;
    const u64 replicas = argc > 3 ? std::strtoull(argv[3], nullptr, 10) : 1;
    const u64 volumes = argc > 4 ? std::strtoull(argv[4], nullptr, 10) : 0;
    const u64 snapshots = argc > 5 ? std::strtoull(argv[5], nullptr, 10) : 0;
    const std::string dir = "/tmp/apply_measure-" + std::to_string(::getpid());
    {
        std::vector<std::unique_ptr<store::KvRocksdb>> stores;
        World world;
        for (u64 i = 0; i < replicas; i++) {
            std::filesystem::create_directories(dir + "/" + std::to_string(i));
            auto kv = store::KvRocksdb::open(dir + "/" + std::to_string(i));
            if (!kv) return std::fprintf(stderr, "%s\n", kv.error().message().c_str()), 1;
            world.add(**kv);
            stores.push_back(std::move(*kv));
        }
        world.format();
        if (volumes + snapshots > 0) world.raiseLevel();
        for (u64 n = 1; n <= volumes; n++) world.makeVolume(n);
        for (u64 n = 1; n <= snapshots; n++) world.takeSnapshot(SnapshotId{volumes + n});
        const double before = processorSeconds();
        shard::ReserveIds::Reply ids;
        for (u64 i = 0; i < creates; i++) {
            if (i % 1000 == 0) {
                (void)world.answer();
                world.ask(shard::ReserveIds{1000});
                CHECK(wire::decode(world.answer(), ids));
            }
            shard::CommitFile file;
            file.dir = world.dir;
            file.name = "n" + std::to_string(i);
            file.reservation = ids.reservation;
            file.commit_mode = shard::CommitMode::kReplace;
            file.inode = InodeId::make(InodeType::kFile, ids.first + i % 1000, ShardId{0});
            file.content.content = ContentId::make(ids.first + i % 1000, ShardId{0});
            file.content.size = bytes;
            file.content.inline_bytes = Bytes{std::string(bytes, 'x')};
            world.ask(file);
            if (i % kInFlight == kInFlight - 1) (void)world.answer();
        }
        (void)world.answer();
        std::printf("%.2f us a create of %llu bytes, %llu replicas together\n",
                    (processorSeconds() - before) * 1e6 / static_cast<double>(creates), static_cast<unsigned long long>(bytes),
                    static_cast<unsigned long long>(replicas));
    }
    std::filesystem::remove_all(dir);
    return 0;
}
