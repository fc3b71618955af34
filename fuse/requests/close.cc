// FLUSH, RELEASE, FSYNC: when what was written becomes everybody's (docs/consistency.md).
//
// FLUSH comes with every close of every descriptor, from children who inherited one too. It commits if it
// comes from the process that opened the file, or if that one has closed it or ended. A new file that is
// still empty waits while the process has another descriptor of it: a shell's `>f` opens, dups and closes
// before anything is written. RELEASE commits the rest.
#include "core/base/log.h"
#include "fuse/kernel/callers.h"
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

FileHandle& handleOf(const fuse_file_info* fi) { return *reinterpret_cast<FileHandle*>(fi->fh); }

constexpr u64 kKilledWaits = 1 * kSecond; // usually the commit is done by then

bool commitsNow(const Mount& mount, FileHandle& handle, pid_t pid) {
    const NodePtr& node = handle.node;
    // Half of a file that nobody else has seen: RELEASE drops it.
    if (mount.options.drop_on_kill && node->pending && callers::killed(pid)) return false;
    const bool own = callers::sameGroup(handle.opener, pid);
    if (!own && !handle.left && !callers::ended(handle.opener)) return false;
    const bool still_empty = node->content->size() == 0 && (node->pending || node->content->whole());
    if (still_empty && callers::hasDescriptor(pid, node->ino)) return false;
    if (own) handle.left = true;
    return true;
}

// Nobody waits for it; its error waits for fsync.
Task<> publishLater(Mount& mount, NodePtr node, Closes::Turn close) {
    co_await mount.closes.upTo(close.after);
    auto turn = node->lock.acquire();
    co_await turn;
    const Locked locked(node);
    const auto done = co_await mount.publishLocked(node);
    if (!done) {
        node->incomplete = done.error();
        mount.closes.failed(done.error());
        if (const NodePtr dir = mount.nodes.find(node->dir)) dir->lostBytes = done.error();
    }
    mount.closes.end(close.number);
    co_return Ok{};
}

Task<> publishUntold(Mount& mount, NodePtr node, std::shared_ptr<Event> done) {
    (void)co_await mount.publish(node);
    done->set();
    co_return Ok{};
}

// A program that was killed waits in its end for this answer, and nothing can interrupt it any more.
Task<> flushOfKilled(Mount& mount, Request request, NodePtr node) {
    auto done = std::make_shared<Event>();
    mount.start(publishUntold(mount, node, done));
    auto waiting = done->wait(mount.clock, kKilledWaits);
    (void)co_await waiting;
    request.ok();
    co_return Ok{};
}

// What was given up meanwhile is told by each of them.
void answer(Request& request, const NodePtr& node, const Result<>& done) {
    if (done && node->lostBytes.code == Code::Ok) request.ok();
    else node->told = request.fail(node->lostBytes.code != Code::Ok ? node->lostBytes : done.error());
}

Task<> flush(Mount& mount, Request request, NodePtr node, bool commit, bool writes) {
    if (!commit) {
        if (writes) answer(request, node, Ok{});
        else request.ok();
        co_return Ok{};
    }
    const u64 bytes = node->content->overlay().bytes();
    if (mount.options.async_close && bytes <= Closes::kMostBytes) {
        const Closes::Turn close = co_await mount.closes.begin(mount.clock, bytes);
        mount.fixChangeTime(*node);
        mount.caches.forgetAttributes(*node);
        mount.start(publishLater(mount, node, close));
        answer(request, node, Ok{});
        co_return Ok{};
    }
    auto done = co_await mount.makeDurable(node);
    answer(request, node, done);
    co_return Ok{};
}

Task<> publishAndUnlock(Mount& mount, NodePtr node, u64 owner, LockCaller caller, std::shared_ptr<Event> done) {
    (void)co_await mount.publish(node);
    (void)co_await releaseLocks(mount, node, LockKind::kRange, owner, caller);
    done->set();
    co_return Ok{};
}

// The first close() of a process ends its fcntl() locks on the file. What was written under them is there by then.
Task<> flushLocked(Mount& mount, Request request, NodePtr node, u64 owner, bool writes) {
    auto done = std::make_shared<Event>();
    mount.start(publishAndUnlock(mount, node, owner, {0, request.pid(), request.pid()}, done));
    if (callers::killed(request.pid())) {
        auto waiting = done->wait(mount.clock, kKilledWaits);
        (void)co_await waiting;
    } else {
        auto waiting = done->wait();
        (void)co_await waiting;
    }
    Result<> written = Ok{};
    if (node->failed.code != Code::Ok && !node->told) written = node->failed;
    if (writes) answer(request, node, written);
    else request.ok();
    co_return Ok{};
}

Task<> fsync(Mount& mount, Request request, NodePtr node) {
    auto done = co_await mount.makeDurable(node);
    if (done && node->incomplete.code != Code::Ok) done = node->incomplete;
    answer(request, node, done);
    co_return Ok{};
}

Task<> release(Mount& mount, Request request, NodePtr node, bool writes, bool drop, u64 handle, pid_t opener) {
    request.ok(); // nobody waits for it
    co_await releaseLocksOfHandle(mount, node, handle, opener);
    if (drop) {
        auto turn = node->lock.acquire();
        co_await turn;
        Locked locked(node);
        if (node->pending) {
            log::info("dropped, its writer was killed path={}", mount.nodes.pathOf(node));
            mount.drop(node);
        }
    }
    (void)co_await mount.closed(node, writes);
    co_return Ok{};
}
} // namespace

void onFlush(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    FileHandle& handle = handleOf(fi);
    Request request(mount, req);
    const NodePtr node = handle.node;
    // In a leased directory, O_EXCL has not waited for the shard.
    const bool decided =
        node->exclusive && !mount.options.async_close && !mount.client.metadata.leases().settled(node->id.shard());
    const bool anything = handle.writes() && (decided || node->pending || node->content->dirty() || node->anyDeferred());
    const bool commit = anything && commitsNow(mount, handle, request.pid());
    handle.flushed = true;
    if (mayHaveLocks(mount, *node, LockKind::kRange, fi->lock_owner)) {
        mount.start(flushLocked(mount, std::move(request), node, fi->lock_owner, handle.writes()));
        return;
    }
    if (commit && callers::killed(request.pid())) mount.start(flushOfKilled(mount, std::move(request), node));
    else mount.start(flush(mount, std::move(request), node, commit, handle.writes()));
}

void onRelease(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    FileHandle* handle = &handleOf(fi);
    const NodePtr node = handle->node;
    const bool writes = handle->writes();
    const bool drop = mount.options.drop_on_kill && node->pending && node->handles == 1 && callers::killed(handle->opener);
    const u64 number = handle->number;
    const pid_t opener = handle->opener;
    mount.accessTimes.closed(node, fi->flags);
    node->direct -= handle->direct;
    node->editors -= handle->edits();
    delete handle;
    mount.start(release(mount, Request(mount, req), node, writes, drop, number, opener));
}

void onFsync(fuse_req_t req, fuse_ino_t, int, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    mount.start(fsync(mount, Request(mount, req), handleOf(fi).node));
}

} // namespace skua::fuse
