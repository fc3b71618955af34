// UNLINK, RMDIR.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> unlink(Mount& mount, Request& request, u64 parent, std::string name) {
    const NodePtr dir = mount.nodes.of(parent);
    CO_TRY_OK(co_await request.checkDirectories(dir));
    co_return co_await mount.vfs.names.unlink(request, dir, std::move(name));
}

Task<Result<>> rmdir(Mount& mount, Request& request, u64 parent, std::string name) {
    const NodePtr dir = mount.nodes.of(parent);
    CO_TRY_OK(co_await request.checkDirectories(dir));
    co_return co_await mount.vfs.names.rmdir(request, dir, std::move(name));
}

} // namespace

void onUnlink(fuse_req_t req, fuse_ino_t parent, const char* name) { serve(req, unlink, parent, name); }
void onRmdir(fuse_req_t req, fuse_ino_t parent, const char* name) { serve(req, rmdir, parent, name); }

} // namespace skua::fuse
