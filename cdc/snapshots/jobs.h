// Jobs: how the coordinator takes and deletes snapshots, as changes of its rows. Pure; driver.h has the leader's part.
//
//   CreateSnapshot ─► queued ─► probing ─► draining ─► freezing ─► cutting ─► the name is published
//                       │          └──────────┴───────────┴───────────┴─ a refusal, or too long a wait ─┐
//                       └─► refused                                      DeleteSnapshot ─► dropping ◄───┘
//
//   queued     The volume's earlier jobs come first.
//   probing    All shards must answer, so that one that is away does not make the others pause.
//   draining   The volume's transactions up to `barrier` end. Later ones wait until the job has cut or failed.
//   freezing, cutting, dropping      All shards get Freeze, Cut or DropSnapshot at once (shard/snapshots/pauses.h).
#pragma once

#include "cdc/schema.h"
#include "raft/state_machine.h"

namespace skua::cdc::snapshots {

enum class Phase : u8 { kQueued = 0, kProbing = 1, kDraining = 2, kFreezing = 3, kCutting = 4, kDropping = 5 };

struct Job {
    InodeId volume;
    SnapshotInfo snapshot; // Its id is the number of the job that takes it.
    ClientId client;       // that waits for the answer; 0: none does
    RequestId request;
    Phase phase{};
    Age since;
    TxnId barrier;
    FIELDS(volume, snapshot, client, request, phase, since, barrier)

    // Transactions of keys that are not confined count for every volume.
    bool concerns(const Txn& txn) const { return txn.confined_to.none() || txn.confined_to == volume; }
};
using Jobs = store::Table<'j', TxnKey, Job>;

struct VolumeKey {
    InodeId volume;
    FIELDS(volume)
};
struct CatalogKey {
    InodeId volume;
    std::string name;
    FIELDS(volume, name)
};
using Catalog = store::Table<'s', CatalogKey, SnapshotInfo>;

struct ScheduledSeries {
    Series series;
    Wall last; // when it last took a snapshot
    FIELDS(series, last)
};
struct ScheduleRow {
    std::vector<ScheduledSeries> series;
    u64 limit = 0;
    Error failure;
    u32 failures = 0; // in a row
    FIELDS(series, limit, failure, failures)
};
using Schedules = store::Table<'p', VolumeKey, ScheduleRow>;

// Whether apply() takes this request.
bool isCommand(const Request& request);
void apply(store::Transaction& rows, raft::Time now, const raft::Command& command, const Request& request,
           raft::Outcome& outcome);
ListSnapshots::Reply list(const store::Reader& rows, InodeId volume);

} // namespace skua::cdc::snapshots
