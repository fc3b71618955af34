// Snapshots of volumes (docs/using/snapshots.md): taking, listing and deleting them. Paths reach into them through `.snapshots`.
//
// Errors name the volume. changes.h compares snapshots, restore.h goes back to one, and mirror.h copies them to another cluster.
#pragma once

#include "cdc/messages.h"
#include "client/vfs/paths/files.h"

namespace skua::client {

using cdc::kMostScheduled;
using cdc::Series;
using cdc::SnapshotInfo;
using ScheduleChange = cdc::SetSchedule;
using SnapshotList = cdc::ListSnapshots::Reply;

struct VolumeRef {
    InodeId id; // none: the root volume
    std::string path;
    InodeId top() const { return id.none() ? kRoot : id; }
};
// Invalid: the path is neither the root nor the top directory of a volume.
Task<Result<VolumeRef>> findVolume(Client& client, std::string path);

// The root volume comes first.
Task<Result<std::vector<VolumeRef>>> allVolumes(Client& client);

// Tries a few times if the shards cannot pause together.
Task<Result<SnapshotInfo>> createSnapshot(Client& client, VolumeRef volume, std::string name, std::string note);
// The same, with a name that consists of `prefix` and the time.
Task<Result<SnapshotInfo>> createSnapshotNow(Client& client, VolumeRef volume, std::string prefix, std::string note);
Task<Result<>> deleteSnapshot(Client& client, VolumeRef volume, std::string name);
Task<Result<SnapshotList>> listSnapshots(Client& client, VolumeRef volume);
Task<Result<SnapshotInfo>> findSnapshot(Client& client, VolumeRef volume, std::string name);
// `change.volume` is filled in.
Task<Result<>> setSchedule(Client& client, VolumeRef volume, ScheduleChange change);

struct SnapshotState {
    SnapshotList list;
    u64 kept_bytes = 0;              // that only snapshots keep
    std::set<SnapshotId> incomplete; // A recovery has lost their part of some shard.
};
// Asks all shards, too.
Task<Result<SnapshotState>> inspectSnapshots(Client& client, VolumeRef volume);

// Whether the volume of this path, or of the nearest directory above it that exists, has snapshots. Errors count as no.
Task<bool> hasSnapshots(Metadata& metadata, std::string path);
// Invalid: the path is not that of a directory in a snapshot.
Task<Result<InodeId>> directoryInSnapshot(Metadata& metadata, std::string path);

// One snapshot as a tree to read. Its methods take real ids, and the replies have aliases (client/meta/aliases.h).
class SnapshotTree {
public:
    SnapshotTree(Client& client, const VolumeRef& volume, const SnapshotInfo& snapshot)
        : client(client), scope_{volume.id, snapshot.id, volume.top()}, shards_(snapshot.shards) {}

    InodeId top() const { return scope_.top; }
    InodeId alias(InodeId inode) const { return client.metadata.snapshots.aliasOf(scope_, inode); }
    template <class Id>
    Id real(Id alias) const {
        return client.metadata.snapshots.realOf(alias);
    }
    // None: the snapshot does not have it.
    Task<Result<std::optional<Attributes>>> find(InodeId inode) const;

    Client& client;

private:
    const Scope scope_;
    const u16 shards_;
};

// All entries, with attributes and short extended attributes. `dir` may be an alias.
Task<Result<std::vector<shard::DirEntry>>> entriesOf(Metadata& metadata, InodeId dir);

} // namespace skua::client
