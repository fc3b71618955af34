// What a backup of the metadata asks each group, and what a restore gives it (raft/replica/with_backup.h; the file:
// client/admin/backup/backup_file.h).
//
//   HoldChanges ─► all groups have said yes ─► TakeRows ─► ReadRows, part after part          a backup
//   RestoreRows, part after part ─► FinishRestore ─► (an administrator) ConfirmRestore        a restore, into a group without
//   files
//
// Why the backup is consistent, though every group takes its rows for itself: a group that has answered HoldChanges has applied
// all that was in its log and takes no change until its rows are taken. So at the moment T at which the last group answers, all
// of them stand still, and what each one takes later is what it had at T. TakeRows is refused where the hold has ended, or where
// another member has led since; then the backup begins anew. A state that all groups have at one moment is one that a power cut
// might have left. What was under way between them at T is in the rows of who sent it, and is sent again.
#pragma once

#include <variant>
#include <vector>
#include "core/base/message.h"
#include "core/wire/codec.h"

namespace skua::backup {

inline constexpr u8 kFirstTag = 240; // no machine has requests from here on

// A group holds changes no longer than that, whatever becomes of the backup.
inline constexpr u64 kHoldNs = 5 * kSecond;
// Rows that were taken are given up when nobody has read of them for so long.
inline constexpr u64 kUnreadNs = 2 * kMinute;
inline constexpr std::size_t kPartBytes = 1u << 20;

struct Row {
    Bytes key, value; // without the group's prefix
    FIELDS(key, value)
};

// Logged, and changes nothing: its answer says that all before it is applied, and nothing comes after it.
struct HoldChanges {
    MESSAGE(240, HoldChanges)
    u64 backup = 0; // drawn by who takes it
    FIELDS(backup)
    using Reply = Done;
};
struct TakeRows {
    MESSAGE(241, TakeRows)
    u64 backup = 0;
    FIELDS(backup)
    struct Reply {
        Wall wall;
        Age age;
        u32 level = 0; // of the group: its rows have the forms of that
        FIELDS(wall, age, level)
    };
};
struct ReadRows {
    MESSAGE(242, ReadRows)
    u64 backup = 0;
    Bytes after; // the last key of the part before
    FIELDS(backup, after)
    struct Reply {
        std::vector<Row> rows;
        bool end = false;
        FIELDS(rows, end)
    };
};

// From the first part on the group answers nothing else until FinishRestore.
struct RestoreRows {
    MESSAGE(243, RestoreRows)
    SINCE(4)
    u64 backup = 0;
    u64 part = 0; // from 0
    std::vector<Row> rows;
    FIELDS(backup, part, rows)
    using Reply = Done;
};
struct FinishRestore {
    MESSAGE(244, FinishRestore)
    SINCE(4)
    u64 backup = 0, parts = 0;
    Wall taken;
    Age age;         // the group is that old from here on: what the lost one had promised until some age has ended by then
    u64 seconds = 0; // since the backup
    FIELDS(backup, parts, taken, age, seconds)
    using Reply = Done;
};
// The same for the registry, at once and after all others: what the backup has of its rows. It keeps its own servers and groups.
struct RestoreDisks {
    MESSAGE(247, RestoreDisks)
    SINCE(4)
    std::vector<Row> rows;
    u64 seconds = 0; // since the backup
    FIELDS(rows, seconds)
    using Reply = Done;
};
// An administrator's word that the restore is what was wanted: blocks that nothing refers to may be erased again.
struct ConfirmRestore {
    MESSAGE(245, ConfirmRestore)
    SINCE(4)
    FIELDS()
    using Reply = Done;
};
struct GetRestored {
    MESSAGE(246, GetRestored)
    FIELDS()
    struct Reply {
        bool unused = false;   // a backup may be restored here
        u64 restoring = 0;     // a backup of which parts are here
        bool confirmed = true; // false: no block is erased
        u32 level = 0;         // of the group
        FIELDS(unused, restoring, confirmed, level)
    };
};

// Tells the registry that a backup of this moment is complete and on a disk.
struct NoteBackup {
    MESSAGE(248, NoteBackup)
    SINCE(6)
    Wall taken;
    FIELDS(taken)
    using Reply = Done;
};
// Clients may ask this, too. NotSupported or Invalid: the cluster's level is too low to keep the time.
struct GetLastBackup {
    MESSAGE(249, GetLastBackup)
    FIELDS()
    struct Reply {
        Wall taken; // 0: there has been none
        u64 age_s = 0;
        FIELDS(taken, age_s)
    };
};

using Request = std::variant<HoldChanges, TakeRows, ReadRows, RestoreRows, FinishRestore, ConfirmRestore, GetRestored,
                             RestoreDisks, NoteBackup, GetLastBackup>;

} // namespace skua::backup
