// READ, WRITE, FALLOCATE, LSEEK: bytes of open files.
#include <linux/falloc.h>
#include <unistd.h>
#include <cstring>
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"
#include "fuse/privileges.h"

namespace skua::fuse {

namespace {

FileHandle& handleOf(const fuse_file_info* fi) { return *reinterpret_cast<FileHandle*>(fi->fh); }

Task<> read(Mount& mount, Request request, NodePtr node, u64 offset, u64 size, int flags, LockUser user, bool uncached) {
    const OpenFiles::Reading reading(mount.openFiles, user.handle);
    const std::shared_ptr<Content> content = node->content;
    Result<> sure = Ok{};
    if (node->locks) sure = co_await checkLocks(mount, node, user);
    // The kernel does not check for changes before a direct read, so the mount does.
    if (sure && uncached) sure = co_await mount.refresh(node);
    if (!sure) {
        request.fail(sure.error());
        co_return Ok{};
    }
    const client::FileReader::Gone gone = [&request] { return request.answered(); };
    auto got = co_await content->read(offset, size, &gone);
    if (got) mount.accessTimes.read(node, flags);
    if (got) request.buffers(*got);
    else request.fail(got.error().code == Code::NotFound ? Error(Code::Stale) : got.error());
    co_return Ok{};
}

struct Bytes {
    u64 offset = 0;
    std::span<const u8> bytes; // the request's, until it is answered
    bool append = false, from_cache = false;
    bool sync = false; // O_SYNC, O_DSYNC or -o sync, where the kernel sends no FSYNC
    LockUser user;
};

// An edit inside a file costs only what it changes, so a database can roll back on full disks. Growth is judged by the whole
// size.
u64 bytesToStore(const Content& content, const Bytes& what) {
    const u64 end = what.offset + what.bytes.size(), size = std::max(end, content.size());
    const bool inside = !content.noBase() && content.committed() && end <= content.committed()->size;
    return inside ? std::min(size, content.overlay().bytes() + what.bytes.size()) : size;
}

// Whether the write only replaces uncommitted bytes, or repeats what the file has. A commit on full disks leaves out unchanged
// pages (client/data/edit.cc), so a rollback of any size needs no space.
Task<bool> needsNoMoreSpace(const Request& request, std::shared_ptr<Content> content, Bytes what) {
    const u64 end = what.offset + what.bytes.size();
    if (content->noBase() || !content->committed() || end > content->committed()->size) co_return false;
    const client::FileReader::Gone gone = [&request] { return request.answered(); };
    for (u64 at = what.offset; (at = content->overlay().contiguous(at, end)) < end;) {
        const auto old = co_await content->read(at, content->overlay().at(at, end).end - at, &gone);
        if (!old || old->empty() || request.answered()) co_return false;
        for (const Buffer& part : *old) {
            if (std::memcmp(part.data(), &what.bytes[at - what.offset], part.size()) != 0) co_return false;
            at += part.size();
        }
    }
    co_return true;
}

Task<Result<>> waitForRoom(Mount& mount, const Request& request, NodePtr node, Bytes what) {
    for (const Monotonic since = mount.clock.now();;) {
        auto room = co_await mount.room(node, bytesToStore(*node->content, what));
        if (!room && !request.answered()) {
            const bool harmless = co_await needsNoMoreSpace(request, node->content, what);
            if (harmless) co_return Ok{};
        }
        if (room) room = co_await mount.allowance.admit(node, what.offset, what.offset + what.bytes.size());
        if (room.code() != Code::NoSpace || request.answered()) co_return room;
        const bool again = co_await mount.client.spaceWait.pause(since);
        if (!again) co_return room;
    }
}

Task<> write(Mount& mount, Request request, NodePtr node, Bytes what) {
    Result<> sure = Ok{};
    if (node->locks) sure = co_await checkLocks(mount, node, what.user);
    if (!sure) {
        request.fail(sure.error());
        co_return Ok{};
    }
    {
        auto turn = node->lock.acquire();
        co_await turn;
        Locked locked(node);
        if (request.answered()) co_return Ok{};
        const bool was_dirty = node->content->dirty();
        auto toTheEnd = [&] {
            if (!what.append || what.offset == node->content->size()) return;
            // The kernel's idea of the end is older than what was heard when the file was opened.
            what.offset = node->content->size();
            node->cachedContent = ContentId(); // its page is at the wrong place
        };
        toTheEnd();
        auto done = co_await waitForRoom(mount, request, node, what);
        if (request.answered()) co_return Ok{};
        if (done && request.takesPrivileges()) done = co_await dropPrivileges(mount, node, request.caller());
        if (request.answered()) co_return Ok{};
        toTheEnd(); // somebody has opened the file meanwhile, and heard that it is longer now
        if (node->locks && hasLostLock(mount, *node, what.user)) done = Error(Code::LockLost, "this program's lock was lost");
        if (done) done = node->content->write(what.offset, what.bytes, what.append, mount.now());
        if (!was_dirty) mount.changedHere(node);
        if (!done) {
            request.fail(done.error());
            co_return Ok{};
        }
    }
    (void)co_await mount.pour(node);
    if (what.sync) {
        auto durable = co_await mount.makeDurable(node);
        if (durable && node->incomplete.code != Code::Ok) durable = node->incomplete;
        if (node->lostBytes.code != Code::Ok) durable = node->lostBytes;
        if (!durable) {
            node->told = request.fail(durable.error());
            co_return Ok{};
        }
    }
    request.wrote(what.bytes.size());
    co_return Ok{};
}

Task<> fallocate(Mount& mount, Request request, NodePtr node, int mode, u64 offset, u64 length, u64 handle) {
    constexpr int kKnown = FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE;
    if (mode & ~kKnown) {
        request.fail(EOPNOTSUPP);
        co_return Ok{};
    }
    auto turn = node->lock.acquire();
    co_await turn;
    Locked locked(node);
    if (offset > kMaxFileSize || length > kMaxFileSize - offset) {
        request.fail(EFBIG);
        co_return Ok{};
    }
    const LockUser user{handle, request.pid(), true};
    auto ready = co_await checkLocks(mount, node, user);
    // Otherwise the appended bytes would be fixed at the end that this mount knows, over those of other mounts.
    if (ready && !node->pending && node->content->appends()) ready = co_await mount.publishLocked(node);
    if (ready) ready = co_await mount.refresh(node);
    if (ready) ready = co_await node->content->ensureBase();
    const u64 end = offset + length;
    const bool punches = mode & FALLOC_FL_PUNCH_HOLE;
    if (ready && !punches) ready = co_await mount.allowance.promise(node, offset, end, mode & FALLOC_FL_ZERO_RANGE);
    // The kernel does not mark these requests.
    if (ready && request.uid() != 0) ready = co_await dropPrivileges(mount, node, request.caller());
    if (ready && hasLostLock(mount, *node, user)) ready = Error(Code::LockLost, "this program's lock was lost");
    if (!ready) {
        request.fail(ready.error());
        co_return Ok{};
    }
    if (punches) mount.allowance.release(*node, offset, end);
    if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) node->content->zero(offset, length, mount.now());
    if (!(mode & FALLOC_FL_KEEP_SIZE) && end > node->content->size()) node->content->grow(end, mount.now());
    mount.changedHere(node);
    request.ok();
    co_return Ok{};
}

Task<> lseek(Mount& mount, Request request, NodePtr node, u64 offset, int whence) {
    const std::shared_ptr<Content> content = node->content;
    // The kernel neither sends changed pages nor checks for other clients' changes before it asks.
    const std::set<pid_t> caller{request.pid()};
    (void)co_await mount.caches.writeBackIfMapped(node, caller);
    const auto heard = co_await mount.refresh(node);
    if (!heard) {
        request.fail(heard.error());
        co_return Ok{};
    }
    auto at = co_await content->seek(offset, whence == SEEK_DATA);
    if (at) request.position(*at);
    else if (at.code() == Code::NoAttribute) request.fail(ENXIO);
    else request.fail(at.error());
    co_return Ok{};
}
} // namespace

void onRead(fuse_req_t req, fuse_ino_t, size_t size, off_t offset, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    const FileHandle& handle = handleOf(fi);
    Request request(mount, req);
    const LockUser user{handle.number, request.pid()};
    mount.start(read(mount, std::move(request), handle.node, static_cast<u64>(offset), size, fi->flags, user,
                     handle.uncached || handle.direct));
}

void onWrite(fuse_req_t req, fuse_ino_t, const char* bytes, size_t size, off_t offset, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    Bytes what;
    what.offset = static_cast<u64>(offset);
    what.bytes = std::span<const u8>(reinterpret_cast<const u8*>(bytes), size);
    what.from_cache = fi->writepage;
    what.append = handleOf(fi).appends() && !fi->writepage;
    what.sync = handleOf(fi).direct && !fi->writepage && (fi->flags & O_DSYNC);
    Request request(mount, req);
    what.user = {handleOf(fi).number, request.pid(), true};
    mount.start(write(mount, std::move(request), handleOf(fi).node, what));
}

void onFallocate(fuse_req_t req, fuse_ino_t, int mode, off_t offset, off_t length, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    mount.start(fallocate(mount, Request(mount, req), handleOf(fi).node, mode, static_cast<u64>(offset), static_cast<u64>(length),
                          handleOf(fi).number));
}

void onLseek(fuse_req_t req, fuse_ino_t, off_t offset, int whence, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    Request request(mount, req);
    if (offset < 0) {
        request.fail(ENXIO);
        return;
    }
    mount.start(lseek(mount, std::move(request), handleOf(fi).node, static_cast<u64>(offset), whence));
}

} // namespace skua::fuse
