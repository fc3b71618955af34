// MKDIR, SYMLINK, MKNOD, LINK, UNLINK, RMDIR, RENAME: changes of names, except for new open files (open.cc). And READLINK.
#include <stdio.h>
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
    request.reply(fuse_reply_readlink, target.c_str());
    co_return Ok{};
}

Task<Result<>> unlink(Mount& mount, Request& request, u64 parent, std::string name) {
    return mount.vfs.names.unlink(request, mount.nodes.of(parent), std::move(name));
}

Task<Result<>> rmdir(Mount& mount, Request& request, u64 parent, std::string name) {
    return mount.vfs.names.rmdir(request, mount.nodes.of(parent), std::move(name));
}

Task<Result<>> renameName(Mount& mount, Request& request, vfs::Move move) {
    if (move.flags & ~static_cast<unsigned>(RENAME_NOREPLACE | RENAME_EXCHANGE | RENAME_WHITEOUT)) co_return Error(Code::Invalid);
    CO_TRY_OK(co_await mount.directoryChecks.before(move.to_dir, request.pid(), move.to));
    CO_TRY_OK(co_await mount.vfs.closes.earlierSucceeded());
    auto done = co_await mount.vfs.names.rename(move);
    if (!done) done = co_await mount.directoryChecks.explain(move.to_dir, request.pid(), move.to, done.error());
    co_return done;
}

void onRename(fuse_req_t req, fuse_ino_t parent, const char* name, fuse_ino_t to_parent, const char* to_name, unsigned flags) {
    Nodes& nodes = Mount::of(req).nodes;
    serve(req, renameName, {nodes.of(parent), nodes.of(to_parent), name, to_name, flags});
}

} // namespace

void addNameRequests(fuse_lowlevel_ops& ops) {
    ops.mkdir = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode) {
        serve(req, makeName, parent, {name, S_IFDIR | mode, 0, {}});
    };
    ops.symlink = [](fuse_req_t req, const char* target, fuse_ino_t parent, const char* name) {
        serve(req, makeName, parent, {name, S_IFLNK, 0, target});
    };
    ops.mknod = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, dev_t device) {
        serve(req, makeName, parent, {name, mode, device, {}});
    };
    ops.link = [](fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char* name) { serve(req, link, ino, parent, name); };
    ops.readlink = [](fuse_req_t req, fuse_ino_t ino) { serve(req, readlink, ino); };
    ops.unlink = [](fuse_req_t req, fuse_ino_t parent, const char* name) { serve(req, unlink, parent, name); };
    ops.rmdir = [](fuse_req_t req, fuse_ino_t parent, const char* name) { serve(req, rmdir, parent, name); };
    ops.rename = onRename;
}

} // namespace skua::fuse
