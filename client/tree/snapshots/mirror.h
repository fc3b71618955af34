// Mirror: keeps a volume of one cluster equal to the latest snapshot of a volume in another (docs/using/snapshots.md).
//
// It is an ordinary client of both. A round takes a snapshot of the source, copies what has changed (tree_sync.h), takes a
// snapshot of the same name in the target, and deletes the previous pair. An interrupted round goes on with the same snapshot. If
// the state or a snapshot is lost, the round compares both trees instead.
#pragma once

#include "client/tree/snapshots/file_copies.h"
#include "core/store/kv.h"

namespace skua::client {

struct MirrorOptions {
    bool overwrite = false; // The target may have other files or changes. A snapshot keeps them.
    bool verify = false;    // Compare all bytes.
    u64 bytes_per_s = 0;
    u32 keep = 1; // of the mirror's snapshots in the target
    SyncSizes sizes{};
};

struct MirrorRound {
    SnapshotInfo snapshot;   // of the source
    bool compared = false;   // It has looked at both trees.
    u64 mended = 0;          // files whose bytes were wrong
    std::string overwritten; // the snapshot that has the target's earlier state
};

// The ids of the cluster and of the volume, as text.
std::string volumeName(Client& client, const VolumeRef& volume);

// Both clients belong to one clock. They and `state`, a local database of this pair of volumes, outlive the object.
class Mirror {
public:
    Mirror(Client& source, VolumeRef from, Client& target, VolumeRef to, store::Kv& state);

    // Conflict: the target was changed or promoted, and needs `overwrite`.
    Task<Result<MirrorRound>> round(MirrorOptions options, Tally& tally);
    // When the snapshot of the last complete round was taken; 0: there is none.
    Wall copiedUpTo() const;
    // The source's snapshot of an unfinished round, with which the next one goes on; 0: there is none.
    SnapshotId unfinished() const;

private:
    struct State;
    State load() const;
    Result<> store(const State& state);
    Task<Result<>> checkTarget(SnapshotList list, bool interrupted);
    Task<Result<>> begin(State& state, MirrorOptions options, MirrorRound& round);
    Task<Result<SnapshotInfo>> takeTwin(std::string name);
    Task<Result<SnapshotInfo>> copy(State state, MirrorOptions options, MirrorRound& round, Tally& tally);
    Task<Result<>> deleteOld(State state, u32 keep);

    Client &source_, &target_;
    const VolumeRef from_, to_;
    store::Kv& state_;
    const std::string sourceNote_, targetNote_; // of the snapshots there
};

// Its note, in words if it is a mirror's.
std::string purposeOf(const SnapshotInfo& snapshot);

struct Promoted {
    SnapshotInfo snapshot; // that the volume equals now
    std::string undone;    // the snapshot with what was undone; empty: nothing was
};
// Undoes an unfinished round in a mirror's target, and keeps mirrors from writing there. It does not need the source.
Task<Result<Promoted>> promoteMirror(Client& client, VolumeRef volume, Tally& tally);

} // namespace skua::client
