// UNLINK, RMDIR.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> unlink(Mount& mount, Request& request, u64 parent, std::string name) {
    return mount.vfs.names.unlink(request, mount.nodes.of(parent), std::move(name));
}

Task<Result<>> rmdir(Mount& mount, Request& request, u64 parent, std::string name) {
    return mount.vfs.names.rmdir(request, mount.nodes.of(parent), std::move(name));
}

} // namespace

void onUnlink(fuse_req_t req, fuse_ino_t parent, const char* name) { serve(req, unlink, parent, name); }
void onRmdir(fuse_req_t req, fuse_ino_t parent, const char* name) { serve(req, rmdir, parent, name); }

} // namespace skua::fuse
