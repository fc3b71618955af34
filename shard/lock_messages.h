// Locks of files between clients (shard/sharing/locks.h). Parts of shard::Request (messages.h).
#pragma once

#include <optional>
#include "core/base/message.h"
#include "core/data/file_locks.h"
#include "core/data/rows.h"

namespace skua::shard {

// Which lock forbids `wanted`.
struct GetLock {
    MESSAGE(26, GetLock)
    SINCE(4)
    InodeId inode;
    FileLock wanted; // `client` is the sender
    FIELDS(inode, wanted)
    struct Reply {
        std::optional<FileLock> holder; // none: it can be had
        FIELDS(holder)
    };
};
// Sets, changes or releases (type kNone) a lock, and extends the client's session. Conflict: somebody else's lock forbids it.
// LockLost: `session` has ended, and with it all its locks.
struct SetLock {
    MESSAGE(90, SetLock)
    SINCE(4)
    InodeId inode;
    FileLock lock; // the sender's, whatever its `client` and `session` say
    Age session;   // of the locks that the client has in this shard; 0: it has none
    FIELDS(inode, lock, session)
    struct Reply {
        Age session;           // 0: there was nothing to release
        Attributes attributes; // what was written under earlier locks is in these
        FIELDS(session, attributes)
    };
};
// The client is still there. LockLost: the session has ended.
struct KeepLocks {
    MESSAGE(91, KeepLocks)
    SINCE(4)
    Age session;
    FIELDS(session)
    using Reply = Done;
};

// Before a refusal: the shard asks the mounts whose locks forbid `wanted` whether their files are still open
// (shard/sharing/lock_questions.h). The sender repeats this request until the reply has no question.
struct AskHolders {
    MESSAGE(34, AskHolders)
    InodeId inode;
    FileLock wanted;  // the sender's, whatever its `client` says
    u64 question = 0; // from the last reply; 0 at first
    FIELDS(inode, wanted, question)
    struct Reply {
        u64 question = 0; // 0: nobody is left to wait for
        FIELDS(question)
    };
};
// A mount's answer to a kLockWanted notice.
struct HolderAnswers {
    MESSAGE(35, HolderAnswers)
    u64 question = 0;
    bool closing = false; // it may be about to release the lock, and wants to be asked again
    FIELDS(question, closing)
    using Reply = Done;
};

// The owner of a lock lease: an exclusive fcntl lock on a whole file, under which a client grants such locks by itself for a
// moment. Other clients get Busy instead of Conflict.
inline constexpr u64 kLockLease = ~u64{0};
// Replaces all fcntl locks of the sender on a file: by a lock lease, or the lease by the locks that its programs have.
struct SwapLocks {
    MESSAGE(95, SwapLocks)
    SINCE(5)
    InodeId inode;
    Age session;
    std::vector<FileLock> locks;
    FIELDS(inode, session, locks)
    using Reply = SetLock::Reply;
};

} // namespace skua::shard
