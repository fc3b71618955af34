// FLUSH, RELEASE, FSYNC: when what was written becomes everybody's (docs/internals/consistency.md).
//
// FLUSH comes with every close of every descriptor, from children who inherited one too. It commits if it
// comes from the process that opened the file, or if that one has closed it or ended. A new file that is
// still empty waits while the process has another descriptor of it: a shell's `>f` opens, dups and closes
// before anything is written. RELEASE commits the rest.
#include "fuse/kernel/callers.h"
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

constexpr u64 kKilledWaits = 1 * kSecond; // usually the commit is done by then

bool commitsNow(const Mount& mount, FileHandle& handle, pid_t pid) {
    const NodePtr& node = handle.node();
    // Half of a file that nobody else has seen: RELEASE drops it.
    if (mount.options.drop_on_kill && node->pending() && callers::killed(pid)) return false;
    const bool own = callers::sameGroup(handle.opener(), pid);
    if (!own && !handle.left && !callers::ended(handle.opener())) return false;
    const bool still_empty = node->content->size() == 0 && (node->pending() || node->content->whole());
    if (still_empty && callers::hasDescriptor(pid, node->ino)) return false;
    if (own) handle.left = true;
    return true;
}

// `owner`: its fcntl() locks end after the commit.
Task<> publishUntold(Mount& mount, NodePtr node, std::optional<u64> owner, pid_t pid, std::shared_ptr<Event> done) {
    (void)co_await mount.vfs.commits.publish(node);
    const vfs::LockCaller caller{0, pid, pid};
    if (owner) (void)co_await releaseLocks(mount.vfs, node, LockKind::kRange, *owner, caller);
    done->set();
}

// A program that was killed waits in its end for this answer, and nothing can interrupt it any more.
Task<> publishOrLeave(Mount& mount, NodePtr node, std::optional<u64> owner, pid_t pid) {
    auto done = std::make_shared<Event>();
    mount.start(publishUntold(mount, node, owner, pid, done));
    if (callers::killed(pid)) {
        auto waiting = done->wait(mount.clock, kKilledWaits);
        (void)co_await waiting;
    } else {
        auto waiting = done->wait();
        (void)co_await waiting;
    }
}

Task<Result<>> flush(Mount& mount, Request& request, FileHandle* handle, u64 owner) {
    const NodePtr node = handle->node();
    const bool writes = handle->writes(), commit = handle->needsFlush() && commitsNow(mount, *handle, request.pid());
    handle->flushed = true;
    vfs::Errors& errors = node->errors;
    Result<> done = Ok{};
    if (mayHaveLocks(mount.vfs, *node, LockKind::kRange, owner)) {
        // The first close() of a process ends its fcntl() locks on the file. What was written under them is there by then.
        co_await publishOrLeave(mount, node, owner, request.pid());
        if (writes && errors.failed() && !errors.told()) done = errors.failure();
        if (writes && !errors.kept()) done = errors.kept();
    } else if (commit && callers::killed(request.pid())) {
        co_await publishOrLeave(mount, node, std::nullopt, request.pid());
    } else {
        done = co_await handle->flush(request, commit);
    }
    if (!done) errors.setTold(request.fail(done.error()));
    co_return Ok{};
}

Task<Result<>> fsync(Mount&, Request& request, FileHandle* handle) {
    const NodePtr node = handle->node();
    const auto done = co_await handle->sync(request);
    if (!done) node->errors.setTold(request.fail(done.error()));
    co_return Ok{};
}

void onRelease(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    FileHandle* handle = &handleOf(*fi);
    const NodePtr node = handle->node();
    const bool drop =
        mount.options.drop_on_kill && node->pending() && node->uses.handles() == 1 && callers::killed(handle->opener());
    mount.vfs.accessTimes.closed(node, fi->flags);
    mount.openFiles.remove(*handle);
    Task<> release = handle->release(drop);
    delete handle;
    Request(mount, req).ok(); // nobody waits for it
    mount.start(std::move(release));
}

} // namespace

void addCloseRequests(fuse_lowlevel_ops& ops) {
    ops.flush = [](fuse_req_t req, fuse_ino_t, fuse_file_info* fi) { serve(req, flush, &handleOf(*fi), fi->lock_owner); };
    ops.fsync = [](fuse_req_t req, fuse_ino_t, int, fuse_file_info* fi) { serve(req, fsync, &handleOf(*fi)); };
    ops.release = onRelease;
}

} // namespace skua::fuse
