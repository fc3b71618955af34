// Waiting for locks. A caller that waits asks again and again, and at once when a file of this client releases something.
// Unlike other calls, these end with any signal (Call::interrupted).
#pragma once

#include "client/vfs/front.h"

namespace skua::vfs {

// Conflict: another owner has a lock that forbids it. Busy: the caller was interrupted. Locked: waiting would be a deadlock.
// TooLarge: too many callers wait.
Task<Result<>> acquireLock(Vfs& vfs, Call& call, NodePtr node, FileLock wanted, LockCaller caller, bool waits);
// The lock that forbids `wanted`, if there is one.
Task<Result<std::optional<FileLock>>> findLock(Vfs& vfs, const Call& call, NodePtr node, FileLock wanted);

} // namespace skua::vfs
