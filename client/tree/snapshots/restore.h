// Makes a volume equal to one of its snapshots again, by copying back what differs. Other clients see the steps.
#pragma once

#include "client/tree/snapshots/snapshots.h"
#include "client/tree/walk.h"

namespace skua::client {

// `before` is a snapshot that the caller has just taken. It tells what differs, and keeps what the restore overwrites.
// Returns whether anything differed. Conflict: the volumes in the root volume have changed.
Task<Result<bool>> restoreSnapshot(Client& client, VolumeRef volume, SnapshotInfo wanted, SnapshotInfo before, Tally& tally);

} // namespace skua::client
