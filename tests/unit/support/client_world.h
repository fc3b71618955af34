// World: a client over made-up time, real shards and a real coordinator as values, and block services that
// can be broken in every way. For tests of client/.
//
//   World w;                                    8 block services in 8 domains, 3 shards, policy 4 + 2
//   w.fault(3).refuse = true;
//   auto put = w.run(w.fs.putFile("/f", {}, source));
#pragma once

#include <gtest/gtest.h>
#include <set>
#include "cdc/state.h"
#include "client/vfs/paths/files.h"
#include "core/data/checksum.h"
#include "core/data/geometry.h"
#include "core/data/receipt.h"
#include "registry/feeds.h"
#include "shard/state.h"
#include "tests/common/pure_cluster.h"
#include "tests/unit/support/seeded_bytes.h"

namespace skua::test {

class VirtualClock final : public Clock {
public:
    Monotonic now() override { return now_; }
    Wall wall() override { return Wall{1'700'000'000 * kSecond + now_.value}; }
    // False: nothing will ever happen again.
    bool step() {
        ReadyQueue::drain();
        if (timers_.empty()) return false;
        Timer* t = *timers_.begin();
        timers_.erase(timers_.begin());
        if (at(*t) > now_) now_ = at(*t);
        setFired(*t);
        t->fire();
        ReadyQueue::drain();
        return true;
    }

private:
    struct Earlier {
        bool operator()(const Timer* a, const Timer* b) const {
            return at(*a) != at(*b) ? at(*a) < at(*b) : order(*a) < order(*b);
        }
    };
    void insert(Timer& t) override { timers_.insert(&t); }
    void remove(Timer& t) override { timers_.erase(&t); }
    std::set<Timer*, Earlier> timers_;
    Monotonic now_{kHour};
};

struct Fault {
    bool refuse = false;      // no connection
    bool outdated = false;    // its release cannot encrypt
    bool silent = false;      // never an answer
    bool wrong_bytes = false; // in what is read
    bool full = false;        // takes no blocks
    u32 full_from = ~0u;      // takes none of so many bytes
    bool forgets = false;     // NotFound for every block
    u64 delay_ns = 200 * kMicrosecond;
    u32 turns = 0; // of others, that go before it when all answer at the same moment
};

class FakeTransport final : public net::Transport {
public:
    struct Stored {
        std::string bytes;
        u64 sum = 0;
        bool whole = false;
    };
    struct Disk {
        Fault fault;
        Incarnation incarnation{1};
        std::map<BlockId, Stored> blocks;
        u64 reads = 0, writes = 0;
    };

    FakeTransport(Clock& clock, PureCluster& cluster, const net::Keys& keys) : clock_(clock), cluster_(cluster), keys_(keys) {}

    Task<Result<net::Message>> call(net::Address to, net::Message request, u64 limit_ns) override {
        return callAs(nullptr, std::move(to), std::move(request), limit_ns);
    }
    Task<Result<net::Message>> callAs(net::LimitsPtr limits, net::Address to, net::Message request, u64 limit_ns);

    // The first request that did not arrive does now.
    void arriveLate();

    std::map<u32, Disk> disks;
    registry::GetMap::Reply map;
    registry::Check::Reply registry_check;
    u64 registry_bytes = 0, shard_bytes = 0;  // of their answers
    std::set<std::pair<GroupId, u8>> unknown; // requests, by tag, that these servers are too old for
    bool registry_away = false, shards_away = false;
    std::string registry_at;                        // the only address where it is; empty: any
    GroupId away = kRegistryGroup;                  // a shard that is, alone
    std::string unanswered;                         // nobody hears what becomes of requests of that name,
    bool arrives = true;                            // and whether they are applied
    u32 together = 0;                               // so many requests to disks are answered at the same moment
    std::map<std::string, u64> asked;               // by name of the request
    std::function<void(const std::string&)> before; // a shard hears a request of that name
    bool only_zeros = false;                        // files consist of zeros, so disks keep no bytes
    std::function<Task<>(const blocks::Request&, u64 payload)> hardware; // takes the time that a request to a disk needs

private:
    Task<> others(u32 turns);
    Task<std::string> askRegistry(std::string body, u64 limit_ns);
    Task<Result<net::Message>> group(net::LimitsPtr limits, std::string to, net::Message request, u64 limit_ns);

    Result<net::Message> finish(BlockServiceId id, Disk& disk, const BlockId& block, u32 length, u64 sum, bool fingerprint);
    Result<net::Message> serve(BlockServiceId id, Disk& disk, const blocks::Request& request, const Buffer& payload);

    Clock& clock_;
    PureCluster& cluster_;
    const net::Keys& keys_;
    registry::MapFeed maps_;
    registry::HintFeed hints_;
    std::optional<net::GroupRequest> late_;
    Event gate_;
    u32 here_ = 0;
};

class World {
public:
    explicit World(u32 services = 8, Policy policy = geometry::defaultPolicy(8), u16 shards = 3,
                   client::Services::Patience patience = {});
    ~World();

    template <class T>
    T run(Task<T> task) {
        std::optional<T> value;
        Task<> root = into(std::move(task), value);
        root.start();
        while (!value)
            if (!clock.step() && !value) {
                ADD_FAILURE() << "everybody waits for ever";
                std::abort();
            }
        return std::move(*value);
    }
    void pass(u64 ns) { (void)run(sleep(clock, ns)); }
    net::Keys& keys() { return keys_; }
    Fault& fault(u32 service) { return transport.disks.at(service).fault; }
    // Another server has the disk now, or a copy of it, without what was written to it lately. Shards know; clients may not.
    void moveDisk(u32 service);
    void publishMap() {
        transport.map.map->version.number++;
        EXPECT_TRUE(run(client.cluster.refresh()));
    }

    static std::string bytes(u64 size, u64 seed = 7) { return seededBytes(size, seed); }
    Result<Attributes> put(const std::string& path, const std::string& data) {
        client::MemorySource source(data);
        return run(fs.putFile(path, {}, source));
    }
    Result<std::string> get(const std::string& path) { return run(fs.readAll(path, 1u << 30)); }

private:
    template <class T>
    static Task<> into(Task<T> task, std::optional<T>& value) {
        value = co_await std::move(task);
    }
    static Task<> sleep(Clock& clock, u64 ns) {
        Sleep nap(clock, ns);
        co_await nap;
    }
    static client::ClientOptions options(client::Services::Patience patience) {
        client::ClientOptions o;
        o.patience = patience;
        o.registry = {"registry"};
        o.client = ClientId{77};
        o.seed = 5;
        o.limits.total_ns = 20 * kSecond;
        return o;
    }
    net::Keys keys_;

public:
    std::shared_ptr<shard::Disks> shardDisks = std::make_shared<shard::Disks>();
    VirtualClock clock;
    PureCluster cluster;
    FakeTransport transport;
    client::Client client;
    client::FileSystem fs;
};

} // namespace skua::test
