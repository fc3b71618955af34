#include "fuse/kernel/request.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <cerrno>
#include "client/vfs/paths/file_time.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

statx_timestamp timeOf(const timespec& time) { return {time.tv_sec, static_cast<u32>(time.tv_nsec), {}}; }

abi::StatxOut statxOf(const struct stat& st, const timespec& birth, double timeout) {
    abi::StatxOut out{};
    out.attributesValid = static_cast<u64>(timeout);
    out.attributesValidNs = static_cast<u32>((timeout - static_cast<double>(out.attributesValid)) * kSecond);
    struct statx& to = out.attributes;
    to.stx_mask = STATX_BASIC_STATS | STATX_BTIME;
    to.stx_blksize = static_cast<u32>(st.st_blksize);
    to.stx_nlink = static_cast<u32>(st.st_nlink);
    to.stx_uid = st.st_uid;
    to.stx_gid = st.st_gid;
    to.stx_mode = static_cast<u16>(st.st_mode);
    to.stx_ino = st.st_ino;
    to.stx_size = static_cast<u64>(st.st_size);
    to.stx_blocks = static_cast<u64>(st.st_blocks);
    to.stx_atime = timeOf(st.st_atim);
    to.stx_btime = timeOf(birth);
    to.stx_ctime = timeOf(st.st_ctim);
    to.stx_mtime = timeOf(st.st_mtim);
    to.stx_rdev_major = major(st.st_rdev);
    to.stx_rdev_minor = minor(st.st_rdev);
    return out;
}

vfs::Caller callerOf(const fuse_ctx& context) { return {context.uid, context.gid, context.pid, context.umask & 0777}; }

} // namespace

Request::Request(Mount& mount, fuse_req_t req)
    : KernelCall(mount, callerOf(*fuse_req_ctx(req))),
      state_(std::make_unique<Interrupts::Flight>(mount.interrupts, req, Queue::asked())) {}

Request::~Request() {
    if (state_ && state_->req) fail(EIO);
}

bool Request::fail(const Error& error) {
    switch (error.code) {
        case Code::Unavailable: return fail(ETIMEDOUT);
        case Code::Locked:
        case Code::Conflict:
        case Code::Busy: return fail(EBUSY);
        default: return fail(toErrno(error.code));
    }
}
void Request::entry(const NodePtr& node) {
    const fuse_entry_param e = mount.entryOf(*node);
    if (!reply(fuse_reply_entry, &e)) mount.nodes.forget(node->ino, 1);
}

bool Request::attr(const struct stat& st, Wall birth, double timeout) {
    if (!state_->asked.statx) return reply(fuse_reply_attr, &st, timeout);
    const abi::StatxOut out = statxOf(st, client::timeOf(birth), timeout);
    return bytes({reinterpret_cast<const char*>(&out), sizeof out});
}
bool Request::buffers(const std::vector<Buffer>& buffers) {
    if (gone()) return false;
    constexpr std::size_t kMostParts = 1000; // of one writev to /dev/fuse
    if (buffers.size() > kMostParts) {
        std::string joined;
        for (const Buffer& b : buffers) joined.append(b.view());
        return bytes(joined);
    }
    std::vector<iovec> parts;
    parts.reserve(buffers.size());
    for (const Buffer& b : buffers) parts.push_back({b.data(), b.size()});
    return Queue::replyWith(buffers, [&] { return reply(fuse_reply_iov, parts.data(), static_cast<int>(parts.size())); });
}
} // namespace skua::fuse
