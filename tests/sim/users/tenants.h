// Tenants: clients with watches and leases, as mounts with durable=fsync have them. They fill new directories, look into those of
// the others, take turns in changing old ones, die, and sleep past their sessions. The checks:
//
//   - Nobody sees into a directory while its holder relies on the lease.
//   - A directory has a prefix of what its holder made, and never less than somebody has seen or synced.
//   - A visitor sees everything that the holder had made before, or the holder is told of a loss.
//   - The same two hold for an existing directory, whose writer takes the lease while visitors and the coordinator use it. The
//     writer's own calls answer as on a local disk.
//   - A client whose watch is alive hears of every change to what it has looked at.
//   - Of two directories that are moved into each other at the same time, only one moves.
#pragma once

#include <deque>
#include <set>
#include "tests/sim/users/worker.h"

namespace skua::sim {

class Tenants {
public:
    explicit Tenants(Cluster& cluster);
    ~Tenants() { end(); }
    void begin();
    void end();

private:
    struct Tenant {
        std::weak_ptr<ClientLife> life;
        u32 node = 0;
        u64 losses = 0, notices = 0; // notices about `watched`
        InodeId watched{};
    };
    struct Room {
        InodeId dir;
        Tenant* holder = nullptr;
        u64 made = 0, durable = 0; // names
        bool incomplete = false;   // a visitor has missed some that were made
    };
    using Names = std::set<std::string>;
    struct Hall { // a directory that the coordinator has made
        InodeId dir;
        Tenant* writer = nullptr; // It stays if it could not finish, because nobody knows then which of its changes will arrive.
        u64 losses = 0;           // of the writer, when it began
        std::vector<Names> states{{}};
        u64 made = 0, durable = 0; // places in `states`
        bool incomplete = false, leased = false;
    };
    void live(u32 node);
    Task<> work(std::shared_ptr<ClientLife> life, Tenant& me);
    Task<> fill(ClientLife& life, Tenant& me);
    Task<> visit(ClientLife& life, Tenant& me, Room& room);
    Task<> useHall(ClientLife& life, Tenant& me);
    Task<> rearrange(ClientLife& life, Tenant& me, Hall& hall);
    Task<Result<>> changeOneName(ClientLife& life, Hall& hall);
    Task<> inspect(ClientLife& life, Hall& hall);
    Task<> passThrough(ClientLife& life, Hall& hall);
    Task<> watch(ClientLife& life, Tenant& me);
    Task<> moveCrosswise(ClientLife& life);
    void mishap(ClientLife& life, Tenant& me);

    Cluster& cluster_;
    World& world_;
    Random random_;
    std::deque<Tenant> tenants_; // one for each life
    std::deque<Room> rooms_;
    std::deque<Hall> halls_;
    InodeId home_; // has all rooms
    u64 names_ = 0;
    bool ended_ = false;
};

} // namespace skua::sim
