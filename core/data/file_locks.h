// The locks that programs have on one file (flock, fcntl), and Linux's rules for them. Shards keep them as rows; a mount keeps
// those of files that no shard knows. Pure.
//
//   flock()         one lock on the whole file for each open file
//   fcntl()         locks on ranges of bytes for each process (or open file, if it is F_OFD_SETLK); a new one replaces what
//                   the same owner had there, so that it may cut an old one in two
//
// The two kinds do not see each other. Thread-safety: functions on their arguments only.
#pragma once

#include <vector>
#include "core/base/fields.h"
#include "core/base/types.h"

namespace skua {

enum class LockKind : u8 { kWhole = 0, kRange = 1 }; // flock, fcntl
enum class LockType : u8 { kNone = 0, kShared = 1, kExclusive = 2 };

inline constexpr u64 kLockToEnd = ~u64{0}; // however long the file becomes

struct FileLock {
    ClientId client;
    Age session;   // of that client, in the shard that keeps the lock (shard/sharing/locks.h)
    u64 owner = 0; // a process or an open file of that client
    LockKind kind{};
    LockType type{};
    u64 from = 0, to = kLockToEnd; // bytes [from, to)
    u32 pid = 0;                   // of the process that asked; for people
    FIELDS(client, session, owner, kind, type, from, to, pid)
};

bool sameOwner(const FileLock& a, const FileLock& b);
// The first of `locks` that forbids `wanted`; null: it can be had.
const FileLock* findConflict(const std::vector<FileLock>& locks, const FileLock& wanted);
// The owner has this lock from now on, in the place of what it had there. Type kNone: it has nothing there any more.
// findConflict() has found nothing.
void setLock(std::vector<FileLock>& locks, FileLock wanted);

} // namespace skua
