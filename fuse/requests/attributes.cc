// GETATTR, SETATTR: what a file is, and that this changes. A size set by path has no close that would commit
// it, so it is committed at once; one set on an open file waits like what is written.
#include <sys/stat.h>
#include <algorithm>
#include "client/vfs/paths/file_time.h"
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"
#include "fuse/privileges.h"

namespace skua::fuse {

namespace {

Task<> getattr(Mount& mount, Request request, NodePtr node, u64 handle) {
    Result<> heard = Ok{};
    const LockUser user{handle, request.pid()};
    if (handle != 0) heard = co_await checkLocks(mount, node, user); // the kernel may be about to read its pages
    if (heard) heard = co_await mount.refresh(node);
    if (!heard) request.fail(heard.error());
    else request.attr(mount.statOf(*node), node->attributes.birth, mount.caches.attributeTimeout(*node));
    co_return Ok{};
}

struct Change {
    int which = 0;
    struct stat to{};
    u64 handle = 0; // FileHandle::number; 0: by path
    Caller caller;
    // Without CAP_FSETID, who cuts a file takes its setuid and setgid bits away.
    bool takes_privileges = false;
    bool nothing() const {
        return !(which & (FUSE_SET_ATTR_MODE | FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID | FUSE_SET_ATTR_SIZE | FUSE_SET_ATTR_ATIME |
                          FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_ATIME_NOW | FUSE_SET_ATTR_MTIME_NOW));
    }
};

shard::SetAttr requestOf(const Change& change, const Node& node) {
    shard::SetAttr set;
    set.inode = node.id;
    const int which = change.which;
    if (which & FUSE_SET_ATTR_MODE) set.mode = change.to.st_mode & 07777;
    if (which & FUSE_SET_ATTR_UID) set.uid = change.to.st_uid;
    if (which & FUSE_SET_ATTR_GID) set.gid = change.to.st_gid;
    if (which & FUSE_SET_ATTR_ATIME_NOW) set.atime_now = true;
    else if (which & FUSE_SET_ATTR_ATIME) set.atime = client::wallOf(change.to.st_atim);
    if (which & FUSE_SET_ATTR_MTIME_NOW) set.mtime_now = true;
    else if (which & FUSE_SET_ATTR_MTIME) set.mtime = client::wallOf(change.to.st_mtim);
    // In the same request: the file is never another owner's with those bits.
    const u32 less = withoutPrivileges(node, change.caller);
    if ((set.uid || set.gid) && !set.mode && less != node.attributes.mode) set.mode = less & 07777;
    return set;
}

bool anything(const shard::SetAttr& set) {
    return set.mode || set.uid || set.gid || set.atime || set.mtime || set.atime_now || set.mtime_now;
}

// With the lock.
Task<Result<>> resize(Mount& mount, NodePtr node, u64 size, bool commit) {
    Content& content = mount.contentOf(node);
    if (size > kMaxFileSize) co_return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    if (size != 0) {
        CO_TRY_OK(co_await mount.refresh(node));
        CO_TRY_OK(co_await content.ensureBase());
    }
    if (size <= content.size()) mount.allowance.release(*node, size);
    content.truncate(size, mount.now());
    mount.changedHere(node);
    if (!commit || node->pending) co_return Ok{};
    auto done = co_await mount.publishLocked(node);
    co_return done;
}

Task<Result<>> apply(Mount& mount, NodePtr node, Change change, uid_t uid) {
    auto turn = node->lock.acquire();
    co_await turn;
    Locked locked(node);
    if (change.nothing()) {
        // chown() to nobody, or what the kernel says before a write: the bits go. Who may not chown is about to write, and
        // takes them away then.
        if (uid != 0 && uid != node->attributes.uid) co_return Ok{};
        auto done = co_await dropPrivileges(mount, node, change.caller);
        co_return done;
    }
    const bool chown = change.which & (FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID);
    if (chown) { CO_TRY_OK(co_await mount.refresh(node)); }
    if (change.takes_privileges && !chown) { CO_TRY_OK(co_await dropPrivileges(mount, node, change.caller)); }
    const shard::SetAttr set = requestOf(change, *node);
    if ((change.which & FUSE_SET_ATTR_SIZE) && !node->directory()) {
        if (change.handle != 0 && hasLostLock(mount, *node, {change.handle, change.caller.pid, true}))
            co_return Error(Code::LockLost, "this program's lock was lost");
        node->handles++; // so that its content stays
        auto done = co_await resize(mount, node, static_cast<u64>(change.to.st_size), change.handle == 0);
        if (--node->handles == 0 && node->content && !node->pending) {
            mount.forgetContent(node);
            node->failed = Error();
        }
        if (!done) co_return done;
    }
    if (!anything(set)) {
        if (!(change.which & FUSE_SET_ATTR_SIZE)) co_return Ok{};
        auto heard = co_await mount.refresh(node);
        co_return heard;
    }
    CO_TRY_OK(co_await mount.setAttributes(node, set));
    if (!chown) co_return Ok{};
    auto done = co_await dropPrivileges(mount, node, change.caller); // somebody elsewhere may just have set them
    co_return done;
}

Task<> setattr(Mount& mount, Request request, NodePtr node, Change change) {
    Result<> done = Ok{};
    if (change.which & FUSE_SET_ATTR_SIZE) {
        const LockUser user{change.handle, request.pid()};
        if (change.handle == 0) done = co_await checkNames(mount, node, request.pid());
        else done = co_await checkLocks(mount, node, user);
    } else {
        done = co_await checkNamesUnlessOpen(mount, node, request.pid());
    }
    if (!node->pending) co_await mount.closes.earlier();
    if (done) done = co_await apply(mount, node, change, request.uid());
    if (!done) request.fail(done.error());
    else request.attr(mount.statOf(*node), mount.caches.attributeTimeout(*node));
    mount.nodes.release(node);
    co_return Ok{};
}
} // namespace

void onGetattr(fuse_req_t req, fuse_ino_t ino, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    const NodePtr node = mount.nodes.of(ino);
    const u64 handle = fi && !node->directory() ? reinterpret_cast<const FileHandle*>(fi->fh)->number : 0;
    mount.start(getattr(mount, Request(mount, req), node, handle));
}

void onSetattr(fuse_req_t req, fuse_ino_t ino, struct stat* to, int which, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    Change change;
    change.which = which;
    change.to = *to;
    if (fi) change.handle = reinterpret_cast<const FileHandle*>(fi->fh)->number;
    Request request(mount, req);
    change.caller = request.caller();
    change.takes_privileges = request.takesPrivileges();
    mount.start(setattr(mount, std::move(request), mount.nodes.of(ino), change));
}

} // namespace skua::fuse
