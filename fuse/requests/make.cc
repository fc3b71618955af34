// MKDIR, SYMLINK, MKNOD, LINK: new names that the servers make at once, and READLINK.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> makeName(Mount& mount, Request& request, u64 parent, vfs::NewName wanted) {
    const NodePtr dir = mount.nodes.of(parent);
    // The kernel does not repeat bind() after ESTALE.
    const bool repeatable = !S_ISSOCK(wanted.mode);
    if (repeatable) { CO_TRY_OK(co_await mount.directoryChecks.before(dir, request.pid(), wanted.name)); }
    auto made = co_await mount.vfs.names.make(request, dir, wanted);
    if (!made && repeatable) made = co_await mount.directoryChecks.explain(dir, request.pid(), wanted.name, made.error());
    CO_TRY_OK(made);
    request.entry(*made);
    co_return Ok{};
}

Task<Result<>> link(Mount& mount, Request& request, u64 ino, u64 parent, std::string name) {
    const NodePtr node = mount.nodes.of(ino), dir = mount.nodes.of(parent);
    CO_TRY_OK(co_await mount.vfs.closes.earlierSucceeded()); // This can take long, so the directory is checked afterwards.
    const auto in_place = co_await mount.directoryChecks.before(dir, request.pid(), name);
    // The kernel repeats the request only once, so this refusal must also stand for the file's own names.
    if (in_place.code() == Code::Stale) request.refusedAsStale(name);
    CO_TRY_OK(in_place);
    const auto made = co_await mount.vfs.names.link(request, node, dir, name);
    if (!made) co_return co_await mount.directoryChecks.explain(dir, request.pid(), name, made.error());
    request.entry(*made);
    co_return Ok{};
}

Task<Result<>> readlink(Mount& mount, Request& request, u64 ino) {
    CO_TRY(const std::string target, co_await mount.vfs.names.readLink(mount.nodes.of(ino)));
    request.link(target);
    co_return Ok{};
}

} // namespace

void onMkdir(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode) {
    serve(req, makeName, parent, {name, S_IFDIR | mode, 0, {}});
}
void onSymlink(fuse_req_t req, const char* target, fuse_ino_t parent, const char* name) {
    serve(req, makeName, parent, {name, S_IFLNK, 0, target});
}
void onMknod(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, dev_t device) {
    serve(req, makeName, parent, {name, mode, device, {}});
}
void onLink(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char* name) { serve(req, link, ino, parent, name); }
void onReadlink(fuse_req_t req, fuse_ino_t ino) { serve(req, readlink, ino); }

} // namespace skua::fuse
