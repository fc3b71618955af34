#include "fuse/kernel/session.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include "client/host/files.h"
#include "client/mounts/remount.h"

namespace skua::fuse {
using namespace abi;

namespace {

constexpr std::size_t kMaxEarly = 64;
constexpr u32 kHandleKillPrivV2 = 1u << 28;
constexpr u32 kExpireOnly = 1;

// Queue numbers are CPU numbers, and the kernel waits for as many queues as there may ever be CPUs. 0: not known, as in a
// container without /sys.
u16 possibleCpus() {
    unsigned first = 0, last = 0;
    const int found = std::sscanf(host::firstLine("/sys/devices/system/cpu/possible").c_str(), "%u-%u", &first, &last);
    return found < 1 ? u16{0} : static_cast<u16>((found == 1 ? first : last) + 1);
}

Error systemError(const char* what) { return Error(Code::Io, std::string(what) + ": " + std::strerror(errno)); }

} // namespace

Result<std::unique_ptr<Session>> Session::make(Ring& ring, Loops& loops, const fuse_lowlevel_ops& ops, void* user,
                                               SessionOptions options) {
    std::unique_ptr<Session> session(new Session(ring, loops, std::move(options)));
    TRY_OK(session->mount(ops, user));
    TRY_OK(session->init());
    // No request comes before every queue has been prepared and submitted once.
    const u16 queues = session->overIoUring_ ? possibleCpus() : u16{1};
    for (u16 n = 0; n < queues; n++) session->queues_.push_back(std::make_unique<Queue>(*session, n));
    return session;
}

Result<> Session::mount(const fuse_lowlevel_ops& ops, void* user) {
    if (access("/dev/fuse", R_OK | W_OK) != 0)
        return Error(Code::NotSupported,
                     "/dev/fuse cannot be used here (" + std::string(std::strerror(errno)) +
                         "); check its permissions, or in a container: docker run --device /dev/fuse --cap-add SYS_ADMIN");
    fuse_args args = FUSE_ARGS_INIT(0, nullptr);
    for (const char* word : {"skua-fuse", "-o", options_.libfuse.c_str()}) fuse_opt_add_arg(&args, word);
    se_ = fuse_session_new(&args, &ops, sizeof ops, user);
    fuse_opt_free_args(&args);
    if (!se_) return Error(Code::Invalid, "an option is unknown");
    if (fuse_session_mount(se_, options_.mountpoint.c_str())) {
        fuse_session_destroy(se_);
        se_ = nullptr;
        return Error(Code::Denied, options_.mountpoint +
                                       " could not be mounted (see above); in a container: "
                                       "docker run --device /dev/fuse --cap-add SYS_ADMIN");
    }
    if (const auto mounted = client::mountedAt(options_.mountpoint)) number_ = mounted->device;
    device_ = fcntl(fuse_session_fd(se_), F_DUPFD_CLOEXEC, 3);
    if (device_ < 0) return systemError("dup of /dev/fuse");
    fcntl(device_, F_SETFL, O_NONBLOCK);
    fuse_custom_io io{};
    io.writev = writeReply;
    io.read = [](int, void*, size_t, void*) -> ssize_t { std::abort(); }; // demanded, but we read
    fuse_session_custom_io(se_, &io, fuse_session_fd(se_));
    return Ok{};
}

Session::~Session() {
    queues_.clear();
    if (!se_) return;
    unmount();
    fuse_session_destroy(se_);
    if (device_ >= 0) close(device_);
}

template <class Body>
bool Session::notify(i32 code, const Body& body, const void* rest, std::size_t rest_size) const {
    fuse_out_header header{static_cast<u32>(sizeof header + sizeof body + rest_size), code, 0};
    const iovec parts[] = {
        {&header, sizeof header}, {const_cast<Body*>(&body), sizeof body}, {const_cast<void*>(rest), rest_size}};
    return ::writev(device_, parts, rest ? 3 : 2) >= 0;
}

void Session::forgetAttributes(u64 ino) const { notify(FUSE_NOTIFY_INVAL_INODE, fuse_notify_inval_inode_out{ino, -1, 0}); }

void Session::dropPages(u64 ino) const { notify(FUSE_NOTIFY_INVAL_INODE, fuse_notify_inval_inode_out{ino, 0, 0}); }

void Session::storeByte(u64 ino, u64 offset, u8 byte) const {
    notify(FUSE_NOTIFY_STORE, fuse_notify_store_out{ino, offset, sizeof byte, 0}, &byte, sizeof byte);
}

void Session::expireName(u64 dir, const std::string& name, bool only) const {
    const fuse_notify_inval_entry_out body{dir, static_cast<u32>(name.size()), only ? kExpireOnly : 0};
    notify(FUSE_NOTIFY_INVAL_ENTRY, body, name.c_str(), name.size() + 1);
}

bool Session::connected() const {
    pollfd state{device_, 0, 0};
    return ::poll(&state, 1, 0) <= 0;
}

void Session::unmount() {
    // The mount may be gone from here, and live on in another mount namespace.
    const auto there = client::mountedAt(options_.mountpoint);
    if (!number_.empty() && (!there || there->device != number_)) return;
    fuse_session_unmount(se_);
    // libfuse takes a connection that was aborted for one that was unmounted, and leaves a dead mount.
    struct stat st;
    if (stat(options_.mountpoint.c_str(), &st) && errno == ENOTCONN) umount2(options_.mountpoint.c_str(), MNT_DETACH);
}

// The session of this thread; writeReply() gets only libfuse's userdata.
static thread_local Session* serving = nullptr;

Result<> Session::init() {
    std::vector<std::byte> request(FUSE_MIN_READ_BUFFER);
    pollfd ready{device_, POLLIN, 0};
    if (::poll(&ready, 1, 10'000) <= 0) return Error(Code::Unavailable, "the kernel sent no INIT within 10 s");
    const ssize_t n = ::read(device_, request.data(), request.size());
    if (n < 0) return systemError("read of /dev/fuse");
    const auto& header = *reinterpret_cast<const fuse_in_header*>(request.data());
    const auto& in = *reinterpret_cast<const fuse_init_in*>(&header + 1);
    if (header.opcode != FUSE_INIT) return Error(Code::Io, "the kernel's first request is not INIT");
    offered_ = in.flags;
    offered2_ = in.flags & FUSE_INIT_EXT ? in.flags2 : 0;
    overIoUring_ = options_.io_uring && ring_.hasIoUring() && (offered2_ & kOverIoUring) && possibleCpus() > 0;
    initUnique_ = header.unique;
    serving = this;
    process(request.data(), static_cast<std::size_t>(n));
    if (!payload_) return Error(Code::Io, "INIT failed: the kernel speaks another FUSE");
    return Ok{};
}

void Session::process(void* request, std::size_t size) {
    fuse_buf buffer{};
    buffer.size = size;
    buffer.mem = request;
    buffer.fd = -1;
    fuse_session_process_buf(se_, &buffer);
}

// What libfuse answers, and what it has never heard of: io_uring, that writes take away setuid here (else
// the kernel asks for security.capability before every write), and mmap of files that are open for direct I/O.
ssize_t Session::answerInit(fuse_out_header header, const iovec& body) {
    fuse_init_out out{};
    std::memcpy(&out, body.iov_base, std::min(body.iov_len, sizeof out));
    const u32 flags2 = (overIoUring_ ? kOverIoUring : 0) | (offered2_ & kDirectIoAllowMmap);
    if (flags2 != 0) out.flags |= FUSE_INIT_EXT;
    out.flags2 |= flags2;
    out.flags |= offered_ & kHandleKillPrivV2;
    // libfuse 3.14 takes the wish for it and does not pass it on: then who lists a directory keeps all others out of it, and
    // those could not even be killed.
    out.flags |= offered_ & FUSE_PARALLEL_DIROPS;
    const std::size_t pages = out.flags & FUSE_MAX_PAGES ? out.max_pages : 32;
    payload_ = std::max(
        {std::size_t{FUSE_MIN_READ_BUFFER}, std::size_t{out.max_write}, pages * static_cast<std::size_t>(getpagesize())});
    header.len = sizeof header + sizeof out;
    iovec iov[] = {{&header, sizeof header}, {&out, sizeof out}};
    return ::writev(device_, iov, 2);
}

// Where libfuse's replies arrive: those of entries, that of INIT, and those to interrupts.
ssize_t Session::writeReply(int, iovec* iov, int count, void*) {
    const auto& out = *static_cast<const fuse_out_header*>(iov[0].iov_base);
    if (out.unique & Queue::kOurs) return Queue::reply(out.unique, iov, count);
    if (out.unique == serving->initUnique_ && count == 2) return serving->answerInit(out, iov[1]);
    return ::writev(serving->device_, iov, count);
}

bool Session::prune(std::span<const u64> inos) const {
    constexpr std::size_t kTogether = 4096;
    for (std::size_t at = 0; at < inos.size(); at += kTogether) {
        const std::span<const u64> some = inos.subspan(at, std::min(kTogether, inos.size() - at));
        const NotifyPrune body{.count = static_cast<u32>(some.size())};
        if (!notify(kNotifyPrune, body, some.data(), some.size_bytes())) return errno != EINVAL;
    }
    return true;
}

// It may come on another queue than its request, perhaps before it.
void Session::interrupt(const Queue::Interrupt& i) {
    for (auto& q : queues_)
        if (q->interrupt(i)) return;
    if (early_.size() == kMaxEarly) early_.erase(early_.begin());
    early_.push_back(i);
}

unsigned Session::handled() const {
    unsigned all = 0;
    for (auto& q : queues_) all += q->handled();
    return all;
}

std::string Session::asked() const {
    std::string text;
    for (std::size_t op = 0; op < asked_.size(); op++) {
        if (asked_[op] == 0) continue;
        text += (text.empty() ? "" : " ") + operationName(static_cast<u32>(op)) + "=" + std::to_string(asked_[op]);
    }
    return text;
}

void Session::queueEnded() {
    if (std::ranges::all_of(queues_, &Queue::ended)) ended_.set();
    if (std::ranges::all_of(queues_, &Queue::finished)) finished_.set();
}

} // namespace skua::fuse
