// Unlocking: commits what a program has written before another mount can get its exclusive lock.
//
// This covers pages that it has changed through a shared mapping, which the kernel does not write before it sends the unlock, and
// the other files that it has open, which a lock file protects. Large new files are left until their close(): a commit would
// end their stream (stream.h).
//
// Under a lock lease (client/meta/file_locks.h), no other mount can get the lock. Then the work is done once, when the lease
// ends.
#pragma once

#include <map>
#include <set>
#include "fuse/cache/kernel_node.h"

namespace skua::fuse {

class Mount;

class Unlocking {
public:
    struct Writers {
        std::set<pid_t> processes; // 0: one that is not visible here
        bool anybody = false;      // the lock may have covered the writes of any process to the file
    };
    explicit Unlocking(Mount& mount) : mount_(mount) {}

    // Before the lock is released or becomes a shared one. The caller commits the locked file afterwards.
    Task<> prepare(NodePtr node, LockKind kind, Writers writers);
    Task<> leaseEnds(InodeId inode);
    // Lets the RELEASE requests arrive that the kernel has queued for files with these locks (client/vfs/locks/closed_holders.h).
    Task<bool> stillClosing(std::shared_ptr<vfs::LocksOfFile> locks);

private:
    struct Deferred {
        std::weak_ptr<Node> node;
        Writers writers;
    };
    // True: `locked` may have had changes in a mapping.
    Task<bool> commitWrites(NodePtr locked, Writers writers);
    Task<> commitDeferred(Deferred deferred, std::shared_ptr<Event> done);

    Mount& mount_;
    std::map<InodeId, Deferred> deferred_;
};

} // namespace skua::fuse
