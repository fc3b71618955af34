// READ, WRITE, FALLOCATE, LSEEK: bytes of open files.
#include <unistd.h>
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> read(Mount& mount, Request& request, FileHandle* handle, u64 offset, u64 size, int flags, bool pages) {
    const OpenFiles::Reading reading(mount.openFiles, handle->number());
    std::optional<Sizes::Filling> filling;
    if (pages) filling.emplace(mount.clock, handle->node(), offset);
    // The kernel does not check for changes before a direct read, so the mount does.
    CO_TRY(const auto got, co_await handle->read(request, offset, size, flags, handle->uncached || handle->direct(), pages));
    u64 bytes = 0;
    for (const Buffer& piece : got) bytes += piece.size();
    if (filling && bytes < size) { CO_TRY_OK(co_await filling->endsAfter(bytes)); }
    request.buffers(got);
    co_return Ok{};
}

Task<Result<>> write(Mount&, Request& request, FileHandle* handle, vfs::File::Write what) {
    const NodePtr node = handle->node();
    const auto done = co_await handle->write(request, what);
    if (done) request.reply(fuse_reply_write, what.bytes.size());
    else if (!request.fail(done.error()) && what.sync) node->errors.setTold(false);
    co_return Ok{};
}

// The kernel does not say whether a request is the last one of a write. It splits a write after 1 MiB, and also after a first
// page that it has only a part of.
bool mayContinue(u64 offset, u64 size, bool cached) {
    static const auto kKernelPage = static_cast<u64>(::getpagesize());
    constexpr u64 kLongestRequest = 1u << 20;
    return size + kKernelPage > kLongestRequest || (cached && offset % kKernelPage != 0 && (offset + size) % kKernelPage == 0);
}

Task<Result<>> fallocate(Mount&, Request& request, FileHandle* handle, int mode, u64 offset, u64 length) {
    return handle->fallocate(request, mode, offset, length);
}

// A program that has found new data may ask for the size next. The kernel ignores an answer to that while it drops the old pages.
Task<> awaitNewSize(Mount& mount, NodePtr node) {
    constexpr u64 kPagesDroppedWithin = 10 * kSecond;
    if (const std::shared_ptr<Event> round = kernel(node).following) {
        auto waiting = round->wait(mount.clock, kPagesDroppedWithin);
        (void)co_await waiting;
    }
    (void)co_await mount.sizes.reveal(node, Sizes::Pages::kLeave);
}

Task<Result<>> lseek(Mount& mount, Request& request, FileHandle* handle, u64 offset, bool data) {
    Task<Result<u64>> seek = handle->seek(offset, data); // it starts below, when the handle may be gone
    // The kernel neither sends changed pages nor checks for other clients' changes before it asks.
    const std::set<pid_t> caller{request.pid()};
    const NodePtr node = handle->node();
    (void)co_await mount.caches.writeBackIfMapped(node, caller);
    const auto at = co_await std::move(seek);
    co_await awaitNewSize(mount, node);
    if (at.code() == Code::NoAttribute) request.fail(ENXIO);
    CO_TRY_OK(at);
    request.reply(fuse_reply_lseek, static_cast<off_t>(*at));
    co_return Ok{};
}

void onRead(fuse_req_t req, fuse_ino_t, size_t size, off_t offset, fuse_file_info* fi) {
    const bool pages = fi->lock_owner == 0; // The kernel names an owner only for direct reads.
    serve(req, read, &handleOf(*fi), static_cast<u64>(offset), size, fi->flags, pages);
}

void onWrite(fuse_req_t req, fuse_ino_t, const char* bytes, size_t size, off_t offset, fuse_file_info* fi) {
    FileHandle& handle = handleOf(*fi);
    vfs::File::Write what{static_cast<u64>(offset), {reinterpret_cast<const u8*>(bytes), size}};
    what.append = handle.appends() && !fi->writepage;
    what.continues = what.append && mayContinue(what.offset, size, !handle.direct() && !handle.uncached);
    // O_SYNC, O_DSYNC or -o sync. For direct writes, the kernel sends no FSYNC.
    what.sync = (handle.direct() || handle.uncached) && !fi->writepage && (fi->flags & O_DSYNC);
    serve(req, write, &handle, what);
}

void onLseek(fuse_req_t req, fuse_ino_t, off_t offset, int whence, fuse_file_info* fi) {
    if (offset < 0) Request(Mount::of(req), req).fail(ENXIO);
    else serve(req, lseek, &handleOf(*fi), static_cast<u64>(offset), whence == SEEK_DATA);
}

} // namespace

void addDataRequests(fuse_lowlevel_ops& ops) {
    ops.read = onRead;
    ops.write = onWrite;
    ops.fallocate = [](fuse_req_t req, fuse_ino_t, int mode, off_t offset, off_t length, fuse_file_info* fi) {
        serve(req, fallocate, &handleOf(*fi), mode, static_cast<u64>(offset), static_cast<u64>(length));
    };
    ops.lseek = onLseek;
}

} // namespace skua::fuse
