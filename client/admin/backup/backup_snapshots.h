// Snapshots that keep the files of a backup (docs/operating/recovery.md): without them, the blocks of a file that is edited or
// purged after the backup are erased. Each names its backup's folder and file, and stays until that file is gone.
#pragma once

#include "client/client.h"
#include "client/tree/snapshots/snapshots.h"

namespace skua::admin {

struct BackupSnapshots {
    std::vector<std::pair<client::VolumeRef, std::string>> taken;
    Result<> outcome = Ok{}; // of the first volume that has got none
};
// Takes a snapshot of every volume that can get one, before the backup is written to `file`.
Task<BackupSnapshots> snapshotForBackup(client::Client& client, std::string file);
// Their backup has failed.
Task<> dropSnapshots(client::Client& client, BackupSnapshots snapshots);
// Deletes the snapshots of the backups in the folder of `file` that are gone. With `written`, also those of an earlier
// backup that `file` has replaced. It deletes none while a restore is not confirmed. Blocks while it looks at the folder.
Task<Result<>> dropSnapshotsOfOldBackups(client::Client& client, std::string file, bool written);

} // namespace skua::admin
