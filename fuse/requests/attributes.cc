// GETATTR, SETATTR, STATFS: the attributes of files and of the file system.
#include "client/vfs/paths/file_time.h"
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"
#include "fuse/snapshot_access.h"

namespace skua::fuse {

namespace {

Task<Result<>> getattr(Mount& mount, Request& request, u64 ino, u64 handle) {
    const NodePtr node = mount.nodes.of(ino);
    const vfs::LockUser user{handle, request.pid()};
    if (handle != 0) { CO_TRY_OK(co_await checkLocks(mount.vfs, node, user)); } // the kernel may be about to read its pages
    if (checksCallers(*node)) { CO_TRY_OK(co_await checkEntrance(mount, node, request.caller())); }
    CO_TRY_OK(co_await mount.vfs.attributes.refresh(node));
    (void)co_await mount.sizes.reveal(node, Sizes::Pages::kLeave);
    if (kernel(node).aclsOf) kernel(node).aclsOf = node->ctime(); // the kernel has dropped them before it asked
    request.attr(mount.sizes.statOf(*node), node->attributes.birth, mount.caches.attributeTimeout(*node));
    co_return Ok{};
}

Task<Result<>> setattr(Mount& mount, Request& request, u64 ino, vfs::AttributeChange change, u64 handle) {
    const NodePtr node = mount.nodes.of(ino);
    CO_TRY_OK(co_await changeAttributes(mount.vfs, request, node, change, handle));
    const struct stat st = mount.sizes.statOf(*node);
    request.reply(fuse_reply_attr, &st, mount.caches.attributeTimeout(*node));
    co_return Ok{};
}

u64 fileNumberOf(fuse_ino_t ino, const fuse_file_info* fi) {
    return fi && ino != FUSE_ROOT_ID && !InodeId{ino}.isDirectory() ? handleOf(*fi).number() : 0;
}

Task<Result<>> statfs(Mount& mount, Request& request, u64 ino) {
    const NodePtr node = mount.nodes.of(ino);
    const InodeId dir = node->directory() ? node->id : node->dir;
    CO_TRY(const struct statvfs space, co_await mount.vfs.space.statfs(dir));
    request.reply(fuse_reply_statfs, &space);
    co_return Ok{};
}

void onSetattr(fuse_req_t req, fuse_ino_t ino, struct stat* to, int which, fuse_file_info* fi) {
    vfs::AttributeChange change;
    if (which & FUSE_SET_ATTR_MODE) change.mode = to->st_mode;
    if (which & FUSE_SET_ATTR_UID) change.uid = to->st_uid;
    if (which & FUSE_SET_ATTR_GID) change.gid = to->st_gid;
    if (which & FUSE_SET_ATTR_SIZE) change.size = static_cast<u64>(to->st_size);
    if (which & FUSE_SET_ATTR_ATIME_NOW) change.atime_now = true;
    else if (which & FUSE_SET_ATTR_ATIME) change.atime = client::wallOf(to->st_atim);
    if (which & FUSE_SET_ATTR_MTIME_NOW) change.mtime_now = true;
    else if (which & FUSE_SET_ATTR_MTIME) change.mtime = client::wallOf(to->st_mtim);
    serve(req, setattr, ino, change, fileNumberOf(ino, fi));
}

} // namespace

void addAttributeRequests(fuse_lowlevel_ops& ops) {
    ops.getattr = [](fuse_req_t req, fuse_ino_t ino, fuse_file_info* fi) { serve(req, getattr, ino, fileNumberOf(ino, fi)); };
    ops.setattr = onSetattr;
    ops.statfs = [](fuse_req_t req, fuse_ino_t ino) { serve(req, statfs, ino); };
}

} // namespace skua::fuse
