// Locks: who has a lock on a file (flock, fcntl; core/data/file_locks.h), and the sessions that keep them.
//
//   (none) ──first lock──► session, until age + 30 s ──each lock, KeepLocks──► longer ──time is up──► all its locks are gone
//
// A client that was away for longer begins another session. Its commits name the session under whose locks they were written,
// so that one which has lost its locks cannot write as if it had them. A client keeps to its side in client/meta/file_locks.h.
#pragma once

#include <map>
#include <set>
#include "shard/context.h"

namespace skua::shard::locks {

inline constexpr u64 kSessionLives = 30 * kSecond; // of age, after what was heard last
inline constexpr std::size_t kMostOnAFile = 4'096; // locks of all clients together

// The leader's check, so that who waits for a lock writes nothing to the log.
Result<> admit(const Reading&, const SetLock&);
Result<SetLock::Reply> set(Context&, const SetLock&);
Result<GetLock::Reply> holder(const Reading&, const GetLock&);
// The other clients whose locks forbid the wanted one. None below level 6, which has the notice that asks them.
std::set<ClientId> clientsToAsk(const Reading&, const AskHolders&);
Result<> keep(Context&, Age session);
// LockLost: what was written under the locks of this session must not be committed. 0: it was written under none.
Result<> check(const Context&, Age session);
// A session's time is up, or was when it was filed. Its locks go in bounded steps.
void expireSession(Context&, ClientId, Age begun);
// The inode is gone.
void forget(Context&, InodeId);
Result<SetLock::Reply> swap(Context&, const SwapLocks&);

// In the leader's memory: files on which a client had to wait for a lock lease. They are not leased for a while.
class Contention {
public:
    void note(InodeId, Age now);
    Result<> admit(const SwapLocks&, Age now) const;

private:
    std::map<InodeId, Age> wanted_;
};

} // namespace skua::shard::locks
