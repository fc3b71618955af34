// GETLK, SETLK, SETLKW: fcntl() locks, and flock() too. Unlike other requests these end with any signal.
#include <sys/file.h>
#include "client/vfs/locks/waiting.h"
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

LockType typeOf(int type) {
    if (type == F_UNLCK) return LockType::kNone;
    return type == F_WRLCK ? LockType::kExclusive : LockType::kShared;
}

FileLock rangeOf(const struct flock& asked, u64 owner) {
    FileLock lock;
    lock.kind = LockKind::kRange;
    lock.type = typeOf(asked.l_type);
    lock.owner = owner;
    lock.from = static_cast<u64>(asked.l_start);
    if (asked.l_len != 0) lock.to = lock.from + static_cast<u64>(asked.l_len);
    lock.pid = static_cast<u32>(asked.l_pid);
    return lock;
}

void fail(Request& request, const Error& error) {
    if (error.code == Code::Conflict) request.fail(EAGAIN);
    else if (error.code == Code::TooLarge) request.fail(ENOLCK);
    else request.fail(error);
}

Task<Result<>> setLock(Mount& mount, Request& request, FileHandle* handle, FileLock wanted, bool waits) {
    handle->flushed = false;
    if (wanted.kind == LockKind::kWhole) wanted.pid = static_cast<u32>(request.pid());
    // An unlock waits for the kernel to send changed pages, so the programs behind it must leave places in the queue for these.
    const bool takes = wanted.type != LockType::kNone;
    if (takes && mount.askingForLocks >= kPlacesForLocks + mount.options.depth / 2) {
        request.fail(ENOLCK);
        co_return Ok{};
    }
    mount.askingForLocks += takes;
    const auto done = co_await handle->lock(request, wanted, waits);
    mount.askingForLocks -= takes;
    if (done.code() == Code::Busy) request.fail(EINTR);
    else if (done.code() == Code::Locked) request.fail(EDEADLK);
    else if (!done) fail(request, done.error());
    co_return Ok{};
}

Task<Result<>> getLock(Mount& mount, Request& request, NodePtr node, FileLock wanted) {
    const auto holder = co_await findLock(mount.vfs, request, node, wanted);
    if (!holder) {
        fail(request, holder.error());
        co_return Ok{};
    }
    struct flock answer{};
    answer.l_type = F_UNLCK;
    if (const std::optional<FileLock>& there = *holder) {
        answer.l_type = there->type == LockType::kExclusive ? F_WRLCK : F_RDLCK;
        answer.l_start = static_cast<off_t>(there->from);
        answer.l_len = there->to == kLockToEnd ? 0 : static_cast<off_t>(there->to - there->from);
        // The number of a process on another machine would name some other one here.
        answer.l_pid = there->client == mount.client.options.client ? static_cast<pid_t>(there->pid) : 0;
    }
    request.reply(fuse_reply_lock, &answer);
    co_return Ok{};
}

// The file is the owner, because the kernel's number of an open file may soon be another one's.
void onFlock(fuse_req_t req, fuse_ino_t, fuse_file_info* fi, int operation) {
    FileLock wanted;
    wanted.type = operation & LOCK_UN ? LockType::kNone : operation & LOCK_EX ? LockType::kExclusive : LockType::kShared;
    serve(req, setLock, &handleOf(*fi), wanted, !(operation & LOCK_NB));
}

} // namespace

void addLockRequests(fuse_lowlevel_ops& ops) {
    ops.getlk = [](fuse_req_t req, fuse_ino_t, fuse_file_info* fi, struct flock* asked) {
        serve(req, getLock, handleOf(*fi).node(), rangeOf(*asked, fi->lock_owner));
    };
    ops.setlk = [](fuse_req_t req, fuse_ino_t, fuse_file_info* fi, struct flock* asked, int waits) {
        serve(req, setLock, &handleOf(*fi), rangeOf(*asked, fi->lock_owner), waits != 0);
    };
    ops.flock = onFlock;
}

} // namespace skua::fuse
