// DiskFaults: what happens to the disks of block services, and what an administrator does about it (`skua admin`). One thing
// after the other, each only while no span misses a block: so no more are lost than the parity of the spans can bear, and all
// must come back.
//
//   a disk is lost        an empty one comes back; it is declared dead by its silence or by a human, and removed when it is empty
//   blocks are lost       or have other bytes; the scrub finds out
//   a disk is drained     and removed when nothing is left on it, or stays after all
//   a disk is full        while another of these things happens
#pragma once

#include "tests/sim/users/worker.h"

namespace skua::sim {

class DiskFaults {
public:
    explicit DiskFaults(Cluster& cluster);
    ~DiskFaults() { end(); }
    void begin();
    // Nothing new happens, and what has begun comes to its end.
    void heal() { healed_ = true; }
    bool over() const { return over_; }
    void end();

private:
    Task<> work();
    Task<> rest(u64 ns);
    Task<> loseOne(BlockModel& service);
    Task<> damageSome(BlockModel& service);
    Task<> drainOne(BlockModel& service);
    void fillOne(const BlockModel& other);
    Task<> set(BlockServiceId disk, registry::DiskState state);
    Task<bool> isEmpty(BlockServiceId disk);
    Task<> remove(BlockServiceId disk);
    net::GroupCaller& caller() { return admin_->client.metadata.caller; }

    Cluster& cluster_;
    World& world_;
    std::shared_ptr<ClientLife> admin_;
    bool healed_ = false, over_ = false;
};

} // namespace skua::sim
