#include "fuse/kernel/request.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <cerrno>
#include "client/vfs/paths/file_time.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

abi::StatxTime timeOf(const timespec& time) { return {time.tv_sec, static_cast<u32>(time.tv_nsec), 0}; }

abi::StatxOut statxOf(const struct stat& st, const timespec& birth, double timeout) {
    abi::StatxOut out{};
    out.attributesValid = static_cast<u64>(timeout);
    out.attributesValidNs = static_cast<u32>((timeout - static_cast<double>(out.attributesValid)) * kSecond);
    abi::Statx& to = out.statx;
    to.mask = STATX_BASIC_STATS | STATX_BTIME;
    to.blockSize = static_cast<u32>(st.st_blksize);
    to.links = static_cast<u32>(st.st_nlink);
    to.uid = st.st_uid;
    to.gid = st.st_gid;
    to.mode = static_cast<u16>(st.st_mode);
    to.ino = st.st_ino;
    to.size = static_cast<u64>(st.st_size);
    to.blocks = static_cast<u64>(st.st_blocks);
    to.atime = timeOf(st.st_atim);
    to.birth = timeOf(birth);
    to.ctime = timeOf(st.st_ctim);
    to.mtime = timeOf(st.st_mtim);
    to.deviceMajor = major(st.st_rdev);
    to.deviceMinor = minor(st.st_rdev);
    return out;
}

// Returns false if the request was answered already, or its caller has gone.
template <class Function, class... Arguments>
bool reply(fuse_req_t req, Function answer, Arguments... arguments) {
    return req && answer(req, arguments...) == 0;
}

vfs::Caller callerOf(const fuse_ctx& context) { return {context.uid, context.gid, context.pid, context.umask & 0777}; }

} // namespace

Request::Request(Mount& mount, fuse_req_t req)
    : KernelCall(mount, callerOf(*fuse_req_ctx(req))),
      state_(std::make_unique<Interrupts::Flight>(mount.interrupts, req, Queue::asked())) {}

Request::~Request() {
    if (state_ && state_->req) fail(EIO);
}

fuse_req_t Request::raw() const { return state_->req; }

fuse_req_t Request::take() { return std::exchange(state_->req, nullptr); }

bool Request::fail(int errnum) { return reply(take(), fuse_reply_err, errnum); }
bool Request::fail(const Error& error) {
    switch (error.code) {
        case Code::Unavailable: return fail(ETIMEDOUT);
        case Code::Locked:
        case Code::Conflict:
        case Code::Busy: return fail(EBUSY);
        default: return fail(toErrno(error.code));
    }
}
bool Request::entry(const fuse_entry_param& e) { return reply(take(), fuse_reply_entry, &e); }
void Request::entry(const NodePtr& node) {
    if (!entry(mount.entryOf(*node))) mount.nodes.forget(node->ino, 1);
}
bool Request::create(const fuse_entry_param& e, const fuse_file_info& fi) { return reply(take(), fuse_reply_create, &e, &fi); }
bool Request::attr(const struct stat& st, double timeout) { return reply(take(), fuse_reply_attr, &st, timeout); }
bool Request::attr(const struct stat& st, Wall birth, double timeout) {
    if (!state_->asked.statx) return attr(st, timeout);
    const abi::StatxOut out = statxOf(st, client::timeOf(birth), timeout);
    return bytes({reinterpret_cast<const char*>(&out), sizeof out});
}
bool Request::open(const fuse_file_info& fi) { return reply(take(), fuse_reply_open, &fi); }
bool Request::wrote(std::size_t bytes) { return reply(take(), fuse_reply_write, bytes); }
bool Request::bytes(std::string_view bytes) { return reply(take(), fuse_reply_buf, bytes.data(), bytes.size()); }
bool Request::buffers(const std::vector<Buffer>& buffers) {
    fuse_req_t req = take();
    if (!req) return false;
    constexpr std::size_t kMostParts = 1000; // of one writev to /dev/fuse
    if (buffers.size() > kMostParts) {
        std::string joined;
        for (const Buffer& b : buffers) joined.append(b.view());
        return fuse_reply_buf(req, joined.data(), joined.size()) == 0;
    }
    std::vector<iovec> parts;
    parts.reserve(buffers.size());
    for (const Buffer& b : buffers) parts.push_back({b.data(), b.size()});
    return Queue::replyWith(buffers, [&] { return fuse_reply_iov(req, parts.data(), static_cast<int>(parts.size())); }) == 0;
}
bool Request::link(const std::string& target) { return reply(take(), fuse_reply_readlink, target.c_str()); }
bool Request::space(const struct statvfs& space) { return reply(take(), fuse_reply_statfs, &space); }
bool Request::xattrSize(std::size_t bytes) { return reply(take(), fuse_reply_xattr, bytes); }
bool Request::lock(const struct flock& lock) { return reply(take(), fuse_reply_lock, &lock); }
bool Request::position(u64 offset) { return reply(take(), fuse_reply_lseek, static_cast<off_t>(offset)); }

} // namespace skua::fuse
