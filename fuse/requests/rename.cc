// RENAME.
#include <stdio.h>
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> renameName(Mount& mount, Request& request, vfs::Move move) {
    if (move.flags & ~static_cast<unsigned>(RENAME_NOREPLACE | RENAME_EXCHANGE | RENAME_WHITEOUT)) co_return Error(Code::Invalid);
    CO_TRY_OK(co_await mount.directoryChecks.before(move.to_dir, request.pid(), move.to));
    CO_TRY_OK(co_await mount.vfs.closes.earlierSucceeded());
    auto done = co_await mount.vfs.names.rename(move);
    if (!done) done = co_await mount.directoryChecks.explain(move.to_dir, request.pid(), move.to, done.error());
    co_return done;
}

} // namespace

void onRename(fuse_req_t req, fuse_ino_t parent, const char* name, fuse_ino_t to_parent, const char* to_name, unsigned flags) {
    Nodes& nodes = Mount::of(req).nodes;
    serve(req, renameName, {nodes.of(parent), nodes.of(to_parent), name, to_name, flags});
}

} // namespace skua::fuse
