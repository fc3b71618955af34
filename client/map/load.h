// Load: what this client has queued on each disk, and how fast each disk has worked that off. Pure: the time is an argument.
//
// One Load describes one direction, reading or writing. It answers one question: when would a disk have finished? Placement, the
// choice of blocks to read, hedging, windows and time limits all follow from that answer.
//
//   plan() ──► sent() ──► returned() ──► ... ──► finish()          a job: one read, or all requests of one block being written
//
// A disk's speed is the bytes of its finished jobs, divided by the time in which it had requests of ours. So it includes the
// link and the work of other clients, but not the wait behind our own jobs. A disk that has not been measured lately counts as a
// typical one, so a slow disk is tried again from time to time. Jobs with lower tickets are served first.
// It keeps one entry for each disk that was used, and one for each unfinished job.
#pragma once

#include <map>
#include <unordered_map>
#include "core/data/rows.h"

namespace skua::client {

class Load {
public:
    static constexpr u64 kLastTicket = ~0ull;

    // `job_bytes` is the size of a full job.
    explicit Load(u64 job_bytes) : jobBytes_(job_bytes) {}

    void plan(BlockServiceId disk, u64 ticket, u64 bytes);
    void sent(BlockServiceId disk, Monotonic now);
    void returned(BlockServiceId disk, Monotonic now);
    // `bytes` are those of plan(). The disk has dealt with `moved` of them; 0 if the job failed or was never sent.
    void finish(BlockServiceId disk, u64 ticket, u64 bytes, u64 moved, Monotonic now);

    // How long the disk takes for a job of this size once it begins.
    u64 timeFor(BlockServiceId disk, u64 bytes, Monotonic now) const;
    // How long until it has finished the jobs up to this ticket. The longer a disk is overdue, the longer this gets.
    u64 wait(BlockServiceId disk, Monotonic now, u64 ticket = kLastTicket) const;
    // Bytes that the disk moves in `ns`; 0 if it has not been measured lately.
    u64 bytesIn(BlockServiceId disk, u64 ns, Monotonic now) const;
    // The same for a typical disk; 0 if none has been measured.
    u64 typicalBytesIn(u64 ns) const { return typical_.bytesIn(ns); }

private:
    // A moving average, in which old samples fade as bytes or time are added.
    struct Speed {
        double bytes = 0, ns = 0;
        void add(u64 more_bytes, u64 more_ns, u64 most_bytes, u64 most_ns);
        u64 timeFor(u64 some) const { return static_cast<u64>(static_cast<double>(some) * ns / bytes); }
        u64 bytesIn(u64 time) const { return known() ? static_cast<u64>(static_cast<double>(time) * bytes / ns) : 0; }
        bool known() const { return bytes > 0; }
    };
    struct Disk {
        std::map<u64, u64> jobs; // their costs, by ticket
        u64 queued = 0;          // the sum of those
        u32 requests = 0;        // in flight
        u64 busy_ns = 0;         // since the last sample, until `changed`
        Monotonic changed;
        Speed speed;
        u64 busyAt(Monotonic now) const { return busy_ns + (requests > 0 ? now.value - changed.value : 0); }
        bool measured(Monotonic now) const;
    };
    Disk& advance(BlockServiceId disk, Monotonic now);
    const Disk* find(BlockServiceId disk) const;
    Speed speedOf(const Disk* disk, Monotonic now) const;

    const u64 jobBytes_;
    std::unordered_map<BlockServiceId, Disk> disks_; // never iterated
    Speed typical_;
};

} // namespace skua::client
