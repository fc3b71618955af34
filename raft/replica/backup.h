// What a restore keeps beside the rows of a group's machine (with_backup.h).
#pragma once

#include "core/data/backup.h"
#include "core/store/table.h"

namespace skua::raft {

// Rows beside the machine's; a backup has none of these, nor those of the host (entry.h).
struct RestoreKey {
    FIELDS()
};
struct RestoringRow {
    u64 backup = 0, parts = 0;
    FIELDS(backup, parts)
};
using Restoring = store::Table<'\x07', RestoreKey, RestoringRow>;
// There until an administrator confirms the restore. Block services hear of no block that they may erase: those that were written
// after the backup belong to files that this group does not know.
struct RestoredRow {
    u64 backup = 0;
    Wall taken;
    FIELDS(backup, taken)
};
using Restored = store::Table<'\x08', RestoreKey, RestoredRow>;

// Written by the confirmation, from level 6 on.
struct ConfirmedRow {
    Age at;
    FIELDS(at)
};
using Confirmed = store::Table<'\x0a', RestoreKey, ConfirmedRow>;
// Disks may still be reporting which blocks they have erased since the backup.
inline bool restoredLately(const store::Reader& rows, Age now) {
    const auto confirmed = Confirmed::get(rows, {});
    return Restored::has(rows, {}) || (confirmed && now.value < confirmed->at.value + 2 * kDay);
}

struct LastBackupRow {
    Wall taken;
    FIELDS(taken)
};
using LastBackup = store::Table<'\x09', RestoreKey, LastBackupRow>;

inline constexpr char kFirstMachineRow = ' '; // letters of machines' tables are behind it

// How many numbers a group may have given since the backup was taken, at `each_second`: the restored one goes on behind them. By
// time and not by a constant, so that restoring the same backup twice gives different numbers, too.
constexpr u64 numbersSince(u64 seconds, u64 each_second) { return (u64{1} << 32) + seconds * each_second; }

// A restored group is as old as the one that was lost would be: of the entry that ends the restore, else 0.
Age leastAge(std::string_view body);

} // namespace skua::raft
