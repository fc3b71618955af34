// FileLocks: the locks that programs of this client have on files (flock, fcntl), and its sessions with the shards that keep
// them.
//
//   CO_TRY(auto now, co_await locks.set(inode, lock));     Conflict: another program has one; type kNone releases
//   CO_TRY_OK(co_await locks.sure(inode));                 before a program uses what it has locked
//
// A shard frees the locks of a client that it has not heard of for 30 s (shard/sharing/locks.h). So this client renews its
// session every 10 s. It trusts its locks for 20 s after each successful renewal, counted from when it sent the renewal; then
// sure() renews first. If a session has ended, its locks are lost(), until their programs release them: those must not go on as
// if they had them. Commits name the session (sessionOf()), so that the shard refuses what was written under lost locks. A client
// without locks sends nothing.
//
// A database takes and releases several fcntl() locks in each transaction. So a client that locks one file often takes a lock
// lease (shard::SwapLocks) and grants these locks by itself. After 250 ms it exchanges the lease for the locks that it has then.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <optional>
#include <vector>
#include "client/meta/session.h"
#include "core/data/file_locks.h"
#include "core/net/group_caller.h"
#include "shard/messages.h"

namespace skua::client {

class FileLocks {
public:
    FileLocks(Clock& clock, net::GroupCaller& caller) : clock_(clock), caller_(caller) {}
    void stop() { stop_.set(); }
    Task<> stopped() { return tasks_.all(); }
    // Told of the files on which locks were lost.
    void setTold(std::function<void(const std::vector<InodeId>&)> told) { told_ = std::move(told); }

    // Called before a lock lease is returned, which waits for it. It must not ask for locks.
    void setLeaseEnds(std::function<Task<>(InodeId)> ends) { leaseEnds_ = std::move(ends); }

    // One at a time for each file. The file as it is now, so that a program which has got a lock sees what others wrote before;
    // none: the shard was not asked. LockLost: this owner's earlier lock was lost, and it has not released that.
    // NotSupported: the cluster's level is too low. A release that gets no answer is repeated: in the background, and before the
    // next lock on that file.
    Task<Result<std::optional<Attributes>>> set(InodeId inode, FileLock lock);
    // Who forbids it; none: nobody.
    Task<Result<std::optional<FileLock>>> holder(InodeId inode, FileLock wanted);
    // Has the shard ask the other mounts that forbid it whether their files are still open (shard/sharing/lock_questions.h).
    // Returns the number for the next call; 0: they have answered, or cannot be asked.
    Task<u64> askHolders(InodeId inode, FileLock wanted, u64 question);
    Task<> answer(InodeId inode, u64 question, bool closing);
    // This client grants the file's fcntl() locks by itself now.
    bool leased(InodeId inode) const { return leaseOn(inode) == File::Lease::kGranting; }

    // The locks that programs here have, and those that they may only believe to have.
    const std::vector<FileLock>& of(InodeId inode) const { return fileOf(inode).locks; }
    const std::vector<FileLock>& lost(InodeId inode) const { return fileOf(inode).lost; }
    bool hold(InodeId inode) const; // nobody else can have got them
    // Renews if need be; afterwards lost() is right. An error: the shard does not answer.
    Task<Result<>> sure(InodeId inode);

    // For commits: the session under whose locks the bytes were written, perhaps one that has ended. 0: none.
    Age sessionOf(InodeId inode) const;
    void gaveUp(InodeId inode); // nothing is left that was written under lost locks
    void forget(InodeId inode); // nobody here has the file open any more: what is left is released

private:
    struct File {
        std::vector<FileLock> locks, lost;
        Age session, lost_session;
        enum class Lease : u8 { kNone, kGranting, kReturning } lease{};
        Error not_returned{}; // between two tries to return the lease
        bool atShard() const { return !locks.empty() || lease != Lease::kNone; }
        bool empty() const { return !atShard() && lost.empty() && lost_session == Age{}; }
    };
    struct OfShard {
        OfShard(FileLocks& locks, ShardId shard);
        Session session;
        Age id;                               // of the session, as the shard names it
        u64 files = 0;                        // that are locked
        std::list<shard::SetLock> unanswered; // releases; only the holder of `releasing` removes any
        Semaphore releasing{1};
    };
    OfShard& at(ShardId shard) { return shards_.try_emplace(shard, *this, shard).first->second; }
    void recount(InodeId inode, bool was_at_shard); // after each change of a file's locks or lease
    const File& fileOf(InodeId inode) const;        // It is empty if nothing is known of the inode.
    File::Lease leaseOn(InodeId inode) const { return fileOf(inode).lease; }
    void setLease(InodeId inode, File::Lease lease);
    Task<std::optional<Attributes>> leaseIfOftenLocked(InodeId inode);
    Task<> returnLease(InodeId inode);
    Task<Result<>> waitForReturn(InodeId inode);
    Task<> keep(ShardId shard);
    void releaseLater(const shard::SetLock& request);
    Task<Result<>> releaseAgain(ShardId shard, InodeId inode); // none: of all files
    Task<> releaseAll(ShardId shard);
    Task<Result<>> renew(ShardId shard);
    void lose(ShardId shard, Age session);
    void learn(InodeId inode, const FileLock& lock);

    Clock& clock_;
    net::GroupCaller& caller_;
    std::function<void(const std::vector<InodeId>&)> told_;
    std::function<Task<>(InodeId)> leaseEnds_;
    std::map<InodeId, File> files_;
    std::map<ShardId, OfShard> shards_;
    std::map<InodeId, i64> lockedLately_; // how often, since countedFrom_; below zero after a lease was refused
    Monotonic countedFrom_;
    Event stop_, leaseChanged_;
    TaskGroup tasks_;
};

} // namespace skua::client
