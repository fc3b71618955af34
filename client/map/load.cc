#include "client/map/load.h"

#include <algorithm>

namespace skua::client {

namespace {

constexpr u64 kLeastCost = 256u << 10;    // a smaller job still needs a seek or a round trip
constexpr u64 kAssumedSpeed = 100u << 20; // bytes a second, until a disk has been measured
constexpr u64 kJobsAveraged = 8, kTimeAveraged = 1 * kSecond;
constexpr u64 kDisksAveraged = 8; // the typical speed remembers so many times more
// An idle disk's speed is remembered as long as the disk would take for so many bytes. The slower it is, the more a new try
// costs.
constexpr u64 kRememberedBytes = 40u << 20, kRememberedLeast = 2 * kSecond, kRememberedMost = kMinute;

// No call lasts so long, so the machine was suspended meanwhile.
constexpr u64 kSlept = kMinute;

u64 costOf(u64 bytes) { return std::max(bytes, kLeastCost); }

} // namespace

void Load::Speed::add(u64 more_bytes, u64 more_ns, u64 most_bytes, u64 most_ns) {
    const double kept = known() ? std::min({1.0, static_cast<double>(most_bytes) / bytes, static_cast<double>(most_ns) / ns}) : 0;
    bytes = bytes * kept + static_cast<double>(more_bytes);
    ns = ns * kept + static_cast<double>(std::max(more_ns, kMicrosecond));
}

bool Load::Disk::measured(Monotonic now) const {
    if (!speed.known()) return false;
    const u64 remembered = std::clamp(speed.timeFor(kRememberedBytes), kRememberedLeast, kRememberedMost);
    return requests > 0 || now.value - changed.value < remembered;
}

Load::Disk& Load::advance(BlockServiceId disk, Monotonic now) {
    Disk& d = disks_[disk];
    if (!d.measured(now)) d.speed = {};
    if (now.value - d.changed.value < kSlept) d.busy_ns = d.busyAt(now);
    d.changed = now;
    return d;
}

const Load::Disk* Load::find(BlockServiceId disk) const {
    const auto found = disks_.find(disk);
    return found == disks_.end() ? nullptr : &found->second;
}

Load::Speed Load::speedOf(const Disk* disk, Monotonic now) const {
    if (disk && disk->measured(now)) return disk->speed;
    return typical_.known() ? typical_ : Speed{kAssumedSpeed, kSecond};
}

void Load::plan(BlockServiceId disk, u64 ticket, u64 bytes) {
    Disk& d = disks_[disk];
    d.jobs[ticket] += costOf(bytes);
    d.queued += costOf(bytes);
}

void Load::sent(BlockServiceId disk, Monotonic now) { advance(disk, now).requests++; }

void Load::returned(BlockServiceId disk, Monotonic now) { advance(disk, now).requests--; }

void Load::finish(BlockServiceId disk, u64 ticket, u64 bytes, u64 moved, Monotonic now) {
    Disk& d = advance(disk, now);
    d.queued -= costOf(bytes);
    if ((d.jobs[ticket] -= costOf(bytes)) == 0) d.jobs.erase(ticket);
    if (moved > 0) {
        d.speed.add(costOf(moved), d.busy_ns, kJobsAveraged * jobBytes_, kTimeAveraged);
        typical_.add(costOf(moved), d.busy_ns, kDisksAveraged * kJobsAveraged * jobBytes_, kDisksAveraged * kTimeAveraged);
    }
    // The time of a job that failed says nothing about the disk's speed.
    if (moved > 0 || d.jobs.empty()) d.busy_ns = 0;
}

u64 Load::timeFor(BlockServiceId disk, u64 bytes, Monotonic now) const { return speedOf(find(disk), now).timeFor(costOf(bytes)); }

u64 Load::wait(BlockServiceId disk, Monotonic now, u64 ticket) const {
    const Disk* d = find(disk);
    if (!d || d->jobs.empty()) return 0;
    u64 queued = d->queued;
    for (auto later = d->jobs.upper_bound(ticket); later != d->jobs.end(); ++later) queued -= later->second;
    const Speed speed = speedOf(d, now);
    const u64 all = speed.timeFor(queued), busy = d->busyAt(now), due = speed.timeFor(std::min(d->queued, jobBytes_));
    if (busy <= due) return all - std::min(all, busy);
    return all - std::min(all, due) + 2 * (busy - due);
}

u64 Load::bytesIn(BlockServiceId disk, u64 ns, Monotonic now) const {
    const Disk* d = find(disk);
    return d && d->measured(now) ? d->speed.bytesIn(ns) : 0;
}

} // namespace skua::client
