// The snapshots of a volume in one shard: how they come, and how they go.
//
//   Freeze ──► frozen ──Cut──► readable ──DropSnapshot──► deleted ──bounded steps──► gone
//                └──DropSnapshot, or a later Freeze──► never taken
//
// Each saved row of a deleted snapshot passes to the next older snapshot if that one reads it, and is erased otherwise.
// The steps belong to Purge entries, which the leader also proposes on full disks.
#pragma once

#include "shard/context.h"
#include "shard/snapshots/rows.h"

namespace skua::shard::snapshots {

inline HistoryRow historyOf(const store::Reader& rows, InodeId volume) {
    return Histories::get(rows, {volume}).value_or(HistoryRow{});
}
// In order. `deleted`: including those whose saved rows are not all gone.
std::vector<SnapshotId> snapshotsOf(const store::Reader& rows, InodeId volume, bool deleted = false);

Result<> freeze(Context& ctx, const Freeze& op);
Result<> cut(Context& ctx, const Cut& op);
void drop(Context& ctx, const DropSnapshot& op);
// One bounded step of a deletion; it files the next one.
void continueDeletion(Context& ctx, const SnapshotKey& key);

} // namespace skua::shard::snapshots
