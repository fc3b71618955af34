// ClosedHolders: a lock is not refused because of a file that its holder has already closed.
//
// flock() and F_OFD_SETLK locks end with RELEASE, which the kernel queues during the last close() and does not wait for. FLUSH
// comes with every close(), but does not say whether it is the last one. So before a refusal, the holder's mount lets queued
// RELEASEs arrive and finishes them. Other mounts ask for that through the shard (shard/sharing/lock_questions.h).
//
// Only RELEASE ends such a lock. If the waiting ends too early, the result is a refusal, never a second holder.
#pragma once

#include <set>
#include "client/vfs/front.h"

namespace skua::vfs {

class Vfs;

class ClosedHolders {
public:
    explicit ClosedHolders(Vfs& vfs) : vfs_(vfs) {}

    // Waits until the locks that forbid `wanted` are released or known to be in use, but for at most 30 s.
    // It ends early if the caller gets a signal.
    Task<> awaitRelease(const Call& call, NodePtr node, FileLock wanted);
    // Another mount wants a lock on this file.
    void asked(InodeId inode, u64 question);

private:
    Task<> answer(InodeId inode, u64 question);

    Vfs& vfs_;
    std::set<std::pair<InodeId, u64>> answering_;
};

} // namespace skua::vfs
