// CREATE, OPEN. A plain create is ours alone until it is committed; O_EXCL is decided now, by the shard or under a lease.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

// Who only writes, and begins with nothing, needs no pages of the kernel's: they would be copied once more, and
// push out what is read again. From then on everybody does without them, lest a page that was read while it was
// being written goes stale; so it begins only when nobody has the file open. Counted in node->uses.handles() before.
void handOut(Mount& mount, FileHandle& handle, fuse_file_info& fi, bool begins_empty) {
    const NodePtr& node = handle.node();
    mount.openFiles.add(handle);
    const bool alone = node->uses.handles() == 1 && begins_empty && (fi.flags & O_ACCMODE) == O_WRONLY;
    // Without its cache, the kernel splits a writev() at places that nobody can recognise, and a timed commit could come between.
    const bool log = handle.appends() && node->commitPolicy >= kCommitAppends;
    if (mount.directIo && (node->uses.direct() > 0 || (alone && !log))) handle.bypassCache();
    if ((fi.flags & O_ACCMODE) != O_WRONLY) node->content->keepFormer();
    const std::optional<u64> large = mount.options.direct_read;
    // Interrupts cannot ask /proc about a program that it does not see. This way the kernel reports signals during direct I/O.
    const bool unseen = handle.opener() == 0 && (fi.flags & O_DIRECT);
    handle.uncached = mount.directIo && (unseen || (large && !handle.writes() && node->content->size() >= *large));
    fi.direct_io = handle.direct() || handle.uncached;
    fi.keep_cache = handle.cacheIsValid();
    fi.fh = reinterpret_cast<u64>(&handle);
}

// If the kernel has taken the handle, it owns it until RELEASE.
void handedOut(Mount& mount, std::unique_ptr<FileHandle> handle, bool taken) {
    if (taken) return (void)handle.release();
    mount.openFiles.remove(*handle);
    mount.start(handle->abandon());
}

Task<Result<>> create(Mount& mount, Request& request, u64 parent, std::string name, u32 mode, fuse_file_info fi) {
    const NodePtr dir = mount.nodes.of(parent);
    (void)mount.repeats.take(request.pid()); // what was refused has ended in a new file
    CO_TRY_OK(co_await mount.directoryChecks.before(dir, request.pid(), name));
    auto handle = std::make_unique<FileHandle>(mount.vfs);
    const std::string wanted = name == "/" ? "" : name; // O_TMPFILE
    const auto made = co_await handle->create(request, dir, wanted, fi.flags, mode);
    if (!made) co_return co_await mount.directoryChecks.explain(dir, request.pid(), name, made.error());
    handOut(mount, *handle, fi, true);
    const fuse_entry_param entry = mount.entryOf(*handle->node());
    const bool taken = request.reply(fuse_reply_create, &entry, &fi);
    if (!taken) mount.nodes.forget(handle->node()->ino, 1);
    handedOut(mount, std::move(handle), taken);
    co_return Ok{};
}

Task<Result<>> open(Mount& mount, Request& request, u64 ino, fuse_file_info fi) {
    const NodePtr node = mount.nodes.of(ino);
    auto handle = std::make_unique<FileHandle>(mount.vfs);
    CO_TRY_OK(co_await handle->open(request, node, fi.flags));
    const bool first_reader = (fi.flags & O_ACCMODE) != O_WRONLY && !node->content->keepsFormer();
    const bool keep = handle->cacheIsValid();
    if (keep) mount.vfs.accessTimes.openedWithPages(node, fi.flags);
    handOut(mount, *handle, fi, fi.flags & O_TRUNC);
    const bool changed = !keep || !kernel(node).shows(node->attributes);
    const bool unknown = first_reader && changed && kernel(node).resized && !node->dirty();
    const Sizes::Pages pages = unknown ? Sizes::Pages::kUnknown : Sizes::Pages::kLeave;
    (void)co_await mount.sizes.reveal(node, pages);
    if (const std::shared_ptr<Event> following = kernel(node).following) { // it would disturb the kernel's request for the size
        auto waiting = following->wait();
        (void)co_await waiting;
    }
    const bool taken = request.reply(fuse_reply_open, &fi);
    handedOut(mount, std::move(handle), taken);
    co_return Ok{};
}

} // namespace

void addOpenRequests(fuse_lowlevel_ops& ops) {
    ops.create = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* fi) {
        serve(req, create, parent, name, mode, *fi);
    };
    ops.open = [](fuse_req_t req, fuse_ino_t ino, fuse_file_info* fi) { serve(req, open, ino, *fi); };
}

} // namespace skua::fuse
