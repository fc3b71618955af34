// Locks on files that programs of this mount ask for: flock() and fcntl() (core/data/file_locks.h). The file's shard decides, for
// the programs of all mounts (client/meta/file_locks.h). Files that no shard knows are decided here, and all files while the
// cluster's level is below 4.
//
// Before a lock is set or released, what was written here is committed: who gets a lock sees all that was written under earlier
// ones. See Front::beforeUnlock() for mappings and other files, Front::locked() for the next holder's side, and closed_holders.h
// for locks that end with a close().
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>
#include "core/async/sync.h"
#include "core/data/file_locks.h"

namespace skua::vfs {

class Vfs;
class Node;

// Of one inode, while a program that has asked for a lock has it open. Several nodes may have the same inode (Node::ino).
struct LocksOfFile {
    LocksOfFile(Vfs& vfs, InodeId inode);
    ~LocksOfFile(); // forgets what is left
    LocksOfFile(const LocksOfFile&) = delete;

    Vfs& vfs;
    const InodeId inode;
    Semaphore turn{1};          // of requests, in the order in which they came
    Event released;             // pulsed: who waits looks again at once
    std::vector<FileLock> here; // that no shard keeps
    // The handle through which each lock was last set; its RELEASE ends the lock. The owner's number cannot tell that: for
    // F_OFD_SETLK it comes from the address of the open file, which the kernel reuses before it has sent RELEASE.
    std::map<u64, std::vector<FileLock>> byHandle;
};

// Programs that wait for locks. Each keeps a place of the kernel's queue, so there must be places for others (session.h).
struct LockWaits {
    static constexpr u32 kMostWaiting = 256;
    u32 waiting = 0;
    std::map<u64, u64> on;               // owner of fcntl() locks -> the owner here that it waits for
    std::optional<Monotonic> levelUntil; // until then, locks wait for a level that is about to begin
    bool circular(u64 owner) const;
};

// A program that may go while its request is under way.
struct LockWish {
    bool dropped = false; // it has gone: it has afterwards what it had before
    bool decided = false; // too late for that
};
// The program that asks.
struct LockCaller {
    u64 handle = 0;          // File::number(); 0: the request is a close(), or the mount's own
    i32 pid = 0, opener = 0; // of the request, and of the handle
};
// Conflict: another program has a lock that forbids it. `wish` outlives the call.
Task<Result<>> setLock(Vfs& vfs, std::shared_ptr<Node> node, FileLock wanted, LockCaller caller, LockWish* wish = nullptr);
// Who forbids it; none: nobody.
Task<Result<std::optional<FileLock>>> lockHolder(Vfs& vfs, std::shared_ptr<Node> node, FileLock wanted);
// A program of this mount that forbids it; null: none.
const FileLock* lockHolderHere(Vfs& vfs, const Node& node, const FileLock& wanted);
// Perhaps: it may just be getting one.
bool mayHaveLocks(Vfs& vfs, const Node& node, LockKind kind, u64 owner);
Task<> releaseLocks(Vfs& vfs, std::shared_ptr<Node> node, LockKind kind, u64 owner, LockCaller caller);
// At RELEASE: ends the handle's flock() and F_OFD_SETLK locks.
Task<> releaseLocksOfHandle(Vfs& vfs, std::shared_ptr<Node> node, u64 handle, i32 opener);
// A file without a name has got one: its locks are the shard's from now on.
Task<> handOverLocks(Vfs& vfs, std::shared_ptr<Node> node);

// A program that uses an open file: File::number(), and its process.
struct LockUser {
    u64 handle = 0;
    i32 pid = 0;
    bool writes = false;
};
// Has it lost locks on the file, and not released them since? As far as is known.
bool hasLostLock(Vfs& vfs, const Node& node, LockUser user);
// The same after a question to the shard, if one is due. LockLost: it has.
Task<Result<>> checkLocks(Vfs& vfs, std::shared_ptr<Node> node, LockUser user);

} // namespace skua::vfs
