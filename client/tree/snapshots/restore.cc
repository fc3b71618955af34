#include "client/tree/snapshots/restore.h"

#include "client/tree/snapshots/tree_sync.h"
#include "client/tree/volumes.h"
#include "core/store/kv_memory.h"

namespace skua::client {

namespace {

// A volume's files are not in the snapshot, so the restore must not remove its top directory, or make a plain one instead.
Task<Result<>> checkOtherVolumes(Client& client, VolumeRef volume, SnapshotInfo wanted, const Changes& changes) {
    if (!volume.id.none()) co_return Ok{};
    bool changed = std::ranges::any_of(changes.inodes, [](const auto& one) { return one.second.foreign; });
    CO_TRY(const auto others, co_await listVolumes(client));
    for (const Volume& other : others) changed = changed || other.id.shard().value >= wanted.shards;
    if (!changed) co_return Ok{};
    co_return Error(Code::Conflict,
                    "a volume was made, moved or removed since this snapshot of /; copy files from /.snapshots instead");
}

} // namespace

Task<Result<bool>> restoreSnapshot(Client& client, VolumeRef volume, SnapshotInfo wanted, SnapshotInfo before, Tally& tally) {
    CO_TRY(const Changes changes, co_await changesBetween(client, volume, before, wanted));
    if (changes.empty()) co_return false;
    CO_TRY_OK(co_await checkOtherVolumes(client, volume, wanted, changes));
    store::KvMemory memory;
    Images images(memory, client.clock, /*same_volume=*/true);
    const SnapshotTree source(client, volume, wanted);
    TreeSync sync(source, client, volume, images, {before.id, ".skua-restore-" + std::to_string(before.id.value)}, tally);
    CO_TRY_OK_AT(volume.path, co_await sync.run(&changes));
    co_return true;
}

} // namespace skua::client
