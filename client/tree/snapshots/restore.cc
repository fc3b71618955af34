#include "client/tree/snapshots/restore.h"

#include "client/tree/snapshots/tree_sync.h"
#include "client/tree/volumes.h"
#include "core/store/kv_memory.h"

namespace skua::client {

namespace {

// A volume's files are not in the snapshot, so the restore must not remove its top directory, or make a plain one instead.
Task<Result<>> checkOtherVolumes(Client& client, VolumeRef volume, SnapshotInfo wanted, const Changes& changes) {
    if (!volume.id.none()) co_return Ok{};
    bool changed = false;
    for (auto inodes = changes.inodes(); const auto one = inodes.next();) changed = changed || one->foreign;
    CO_TRY(const auto others, co_await listVolumes(client));
    for (const Volume& other : others) changed = changed || other.id.shard().value >= wanted.shards;
    if (!changed) co_return Ok{};
    co_return Error(Code::Conflict,
                    "a volume was made, moved or removed since this snapshot of /; copy files from /.snapshots instead");
}

} // namespace

Task<Result<bool>> restoreSnapshot(Client& client, VolumeRef volume, SnapshotInfo wanted, SnapshotInfo before, Tally& tally) {
    store::KvMemory memory;
    Changes changes(memory);
    CO_TRY_OK(co_await changes.find(client, volume, before, wanted));
    if (changes.empty()) co_return false;
    CO_TRY_OK(co_await checkOtherVolumes(client, volume, wanted, changes));
    Images images(memory, client.clock, /*same_volume=*/true);
    const SnapshotTree source(client, volume, wanted);
    SyncOptions options;
    options.round = before.id;
    options.staging = ".skua-restore-" + std::to_string(before.id.value);
    options.sizes.large_file = kMaxFileSize; // Nothing remembers the progress, and users should see no half-copied file.
    TreeSync sync(source, client, volume, images, memory, options, tally);
    CO_TRY_OK_AT(volume.path, co_await sync.run(&changes));
    co_return true;
}

} // namespace skua::client
