// Tenants: clients with watches and leases, as mounts with durable=fsync have them. They fill new directories, look into those of
// the others, die, and sleep past their sessions. The checks:
//
//   - Nobody sees into a directory while its holder relies on the lease.
//   - A directory has a prefix of what its holder made, and never less than somebody has seen or synced.
//   - A visitor sees everything that the holder had made before, or the holder is told of a loss.
//   - A client whose watch is alive hears of every change to what it has looked at.
//   - Of two directories that are moved into each other at the same time, only one moves.
#pragma once

#include <deque>
#include "tests/sim/worker.h"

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
    void live(u32 node);
    Task<> work(std::shared_ptr<ClientLife> life, Tenant& me);
    Task<> fill(ClientLife& life, Tenant& me);
    Task<> visit(ClientLife& life, Tenant& me, Room& room);
    Task<> watch(ClientLife& life, Tenant& me);
    Task<> moveCrosswise(ClientLife& life);
    void mishap(ClientLife& life, Tenant& me);

    Cluster& cluster_;
    World& world_;
    Random random_;
    std::deque<Tenant> tenants_; // one for each life
    std::deque<Room> rooms_;
    InodeId home_; // has all rooms
    u64 names_ = 0;
    bool ended_ = false;
};

} // namespace skua::sim
