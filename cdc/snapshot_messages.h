// The names and schedules of snapshots. Parts of cdc::Request (messages.h). An empty `volume` is the root volume.
#pragma once

#include <optional>
#include <vector>
#include "core/base/errors.h"
#include "core/base/message.h"

namespace skua::cdc {

inline constexpr std::size_t kMostSnapshots = 256; // of one volume
inline constexpr std::size_t kMostScheduled = 200, kMostSeries = 8, kLongestSeriesName = 32, kLongestNote = 1024;

struct SnapshotInfo {
    std::string name;
    SnapshotId id;
    Wall taken;
    u16 shards = 0;     // of the cluster then; later ones have nothing of it
    std::string series; // of the schedule that has taken it, and will delete it
    std::string note;   // by which mirrors and backups know theirs
    FIELDS(name, id, taken, shards, series, note)
};

// One snapshot in each period since 1970, of which the newest `keep` stay.
struct Series {
    std::string name;
    u64 period_ns = 0;
    u32 keep = 0;
    FIELDS(name, period_ns, keep)
};

// Conflict: the shards could not pause together. A later attempt may succeed.
struct CreateSnapshot {
    MESSAGE(12, CreateSnapshot)
    SINCE(11)
    InodeId volume;
    std::string name, note;
    std::string series{}; // Only the leader itself sets it.
    FIELDS(volume, name, note, series)
    using Reply = SnapshotInfo;
};

// The name is gone at once. Shards free the space afterwards.
struct DeleteSnapshot {
    MESSAGE(13, DeleteSnapshot)
    SINCE(11)
    InodeId volume;
    std::string name;
    FIELDS(volume, name)
    using Reply = Done;
};

// It changes the parts that are given.
struct SetSchedule {
    MESSAGE(14, SetSchedule)
    SINCE(11)
    InodeId volume;
    std::optional<std::vector<Series>> series;
    std::optional<u64> limit; // If snapshots keep more bytes, no new ones are taken. 0: there is no limit.
    FIELDS(volume, series, limit)
    using Reply = Done;
};

struct ListSnapshots {
    MESSAGE(15, ListSnapshots)
    SINCE(11)
    InodeId volume;
    FIELDS(volume)
    struct Reply {
        std::vector<SnapshotInfo> snapshots; // the oldest first
        std::vector<Series> series;
        u64 limit = 0;
        Error failure; // of the schedule's last attempt
        FIELDS(snapshots, series, limit, failure)
    };
};

// The leader's own: a phase of a job has ended (snapshots/jobs.h).
struct PhaseDone {
    MESSAGE(34, PhaseDone)
    SINCE(11)
    TxnId job;
    u8 phase = 0;
    Error error;
    FIELDS(job, phase, error)
    using Reply = Done;
};

} // namespace skua::cdc
