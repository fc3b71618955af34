// STATFS.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> statfs(Mount& mount, Request& request, u64 ino) {
    const NodePtr node = mount.nodes.of(ino);
    const InodeId dir = node->directory() ? node->id : node->dir;
    CO_TRY(const struct statvfs space, co_await mount.vfs.space.statfs(dir));
    request.space(space);
    co_return Ok{};
}

} // namespace

void onStatfs(fuse_req_t req, fuse_ino_t ino) { serve(req, statfs, ino); }

} // namespace skua::fuse
