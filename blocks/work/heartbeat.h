// HeartbeatWorker: registers this process and its disks, sends a heartbeat every second, and fetches each newer map.
//
//   start: Register ─► RegisterDisk each ─► durable identity ─► every second: Heartbeat ─► newer map?
//
// A disk's number and incarnation are durable before the disk counts as registered. A disk that the registry refuses is asked
// about again once a minute; the others serve. A disk that has appeared in another process is fenced. The worker also raises
// the format of each disk to the cluster's level. It waits at most half a second at a time for disks that write their FORMAT.
//
// While the registry is away, everything continues with what the disks' FORMAT says and with the last map.
#pragma once

#include "blocks/work/repair.h"
#include "blocks/work/scrub.h"
#include "core/cluster/name_claim.h"

namespace skua::blocks {

class HeartbeatWorker : Worker {
public:
    // It wakes `repair` when a disk dies or drains, or a shard has repairs. `scrubs` has one worker for each disk, in the
    // service's order.
    HeartbeatWorker(const Context& context, RepairWorker& repair, std::deque<ScrubWorker>& scrubs)
        : Worker(context), repair_(repair), scrubs_(scrubs) {}
    // Registers, then sends heartbeats until the process stops.
    Task<> beat();
    // The registry hears the format of the disks after the next heartbeat.
    void announceSoon() { announceAt_ = Monotonic{}; }

private:
    Task<Result<>> registerServer();
    Task<> registerDisks();
    Task<> registerDisk(Served& disk);
    Task<> keepIdentity(Served& disk, DiskFormat format);
    void noteRegistration(Served& disk, const Result<>& result);
    Task<> raiseFormat(Served& disk, u32 level);
    Task<> awaitFormats();
    Task<> unsettle(Served& disk, Incarnation incarnation);
    Task<Result<>> heartbeat();
    Task<> announce();
    Task<> fetchMap();
    void look(const registry::ClusterMap& map);

    RepairWorker& repair_;
    std::deque<ScrubWorker>& scrubs_;
    ServerId server_;
    Incarnation incarnation_;
    bool registered_ = false, nameTaken_ = false;
    Monotonic announceAt_;
    registry::NameClaim claim_{ring_, options_.name, options_.address};
    Event formatWritten_;
};

} // namespace skua::blocks
