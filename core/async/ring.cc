#include "core/async/ring.h"

#include <sys/eventfd.h>
#include <sys/uio.h>
#include <unistd.h>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include "core/async/poller.h"
#include "core/base/log.h"

namespace skua {

namespace {

constexpr int kMaxFaith = 16;
constexpr u64 kWindowNs = 4 * kMillisecond;
constexpr unsigned kBusyTurns = 16;     // of a window: only then is spinning tried
constexpr unsigned kTryAgainAfter = 64; // waits without spinning, then one more try

__kernel_timespec toTimespec(u64 ns) {
    return {.tv_sec = static_cast<long long>(ns / kSecond), .tv_nsec = static_cast<long long>(ns % kSecond)};
}

void relax() {
#if defined(__x86_64__)
    __builtin_ia32_pause();
#endif
}

// liburing sets every field of an entry up to 2.5; later it leaves those alone that an operation does not use.
template <class Prepare, class... Arguments>
io_uring_sqe entryOf(Prepare prepare, Arguments... arguments) {
    io_uring_sqe e;
    std::memset(static_cast<void*>(&e), 0, sizeof e);
    prepare(&e, arguments...);
    return e;
}

Detached runRoot(Task<> task, std::size_t& roots) {
    roots++;
    (void)co_await std::move(task);
    roots--;
}

} // namespace

Error kernelError(int negative_errno, std::string_view what) {
    const int e = -negative_errno;
    std::string detail(what);
    if (!detail.empty()) detail += ": ";
    switch (e) {
        case ECANCELED:
        case ETIME:
        case ETIMEDOUT: return Error(Code::Unavailable, detail + "no answer in time");
        case ECONNREFUSED:
        case ECONNRESET:
        case ECONNABORTED:
        case EPIPE:
        case ENOTCONN:
        case EHOSTUNREACH:
        case ENETUNREACH:
        case EHOSTDOWN:
        case ENETDOWN:
        case EADDRNOTAVAIL: return Error(Code::Unavailable, detail + std::strerror(e));
        case ENOSPC: return Error(Code::NoSpace, detail + std::strerror(e));
        case EDQUOT: return Error(Code::OverQuota, detail + std::strerror(e));
        case EROFS: return Error(Code::ReadOnly, detail + std::strerror(e));
        case ENOENT: return Error(Code::NotFound, detail + std::strerror(e));
        case EACCES:
        case EPERM: return Error(Code::Denied, detail + std::strerror(e));
        default: return Error(Code::Io, detail + std::strerror(e));
    }
}

void Operation::await_suspend(std::coroutine_handle<> h) noexcept {
    waiter_ = h;
    under_way_ = true;
    const bool limited = limit_ns_ != 0;
    io_uring_sqe* e = ring_.entry(limited ? 2 : 1);
    std::memcpy(static_cast<void*>(e), &sqe_, sizeof(io_uring_sqe));
    io_uring_sqe_set_data(e, static_cast<Completion*>(this));
    if (!limited) return;
    e->flags |= IOSQE_IO_LINK;
    limit_ = toTimespec(limit_ns_);
    e = ring_.entry();
    io_uring_prep_link_timeout(e, &limit_, 0);
    io_uring_sqe_set_data(e, nullptr);
}

Ring::Ring(RingOptions options) : options_(options) {}

Result<std::unique_ptr<Ring>> Ring::make(RingOptions options) {
    std::unique_ptr<Ring> ring(new Ring(options));
    io_uring_params p{};
    p.flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN | IORING_SETUP_TASKRUN_FLAG | IORING_SETUP_CQSIZE;
    p.cq_entries = options.entries * 4;
    if (options.sqe128) p.flags |= IORING_SETUP_SQE128;
    const char* const wish = std::getenv("SKUA_IO_URING");
    const bool wanted = options.io_uring && !(wish && std::string_view(wish) == "0");
    // A seccomp profile, a sysctl, a low memlock limit and a kernel before 6.1 each refuse in their own way.
    const int refused = wanted ? -io_uring_queue_init_params(options.entries, &ring->ring_, &p) : 0;
    if (refused != 0) log::info("the kernel refuses io_uring, so epoll is used why=\"{}\"", std::strerror(refused));
    ring->open_ = wanted && refused == 0;
    if (!ring->open_) { TRY(ring->poller_, Poller::make()); }
    ring->bellFd_ = eventfd(0, EFD_CLOEXEC);
    if (ring->bellFd_ < 0) return kernelError(-errno, "eventfd");
    ring->listen();
    return ring;
}

std::unique_ptr<Ring> Ring::makeOrExit(RingOptions options) {
    auto ring = make(options);
    if (!ring) {
        std::fprintf(stderr, "%s\n", ring.error().detail.c_str());
        std::exit(1);
    }
    return std::move(*ring);
}

Ring::~Ring() {
    // The kernel may still write into the buffers of abandoned frames: take that back first.
    if (open_) {
        io_uring_sync_cancel_reg all{};
        all.fd = -1;
        all.flags = IORING_ASYNC_CANCEL_ANY | IORING_ASYNC_CANCEL_ALL;
        all.timeout = {.tv_sec = 1, .tv_nsec = 0};
        io_uring_register_sync_cancel(&ring_, &all);
        io_uring_queue_exit(&ring_);
    }
    poller_.reset();
    if (bellFd_ >= 0) ::close(bellFd_);
    ReadyQueue::clear(); // of this thread's only ring
}

// --- operations -------------------------------------------------------------------------------------

Operation Ring::accept(int fd, sockaddr* from, socklen_t* size, u64 limit_ns) {
    return Operation(*this, limit_ns, entryOf(io_uring_prep_accept, fd, from, size, SOCK_CLOEXEC));
}
Operation Ring::connect(int fd, const sockaddr* to, socklen_t size, u64 limit_ns) {
    return Operation(*this, limit_ns, entryOf(io_uring_prep_connect, fd, to, size));
}
Operation Ring::recv(int fd, void* into, std::size_t size, int flags, u64 limit_ns) {
    return Operation(*this, limit_ns, entryOf(io_uring_prep_recv, fd, into, size, flags));
}
Operation Ring::send(int fd, const void* from, std::size_t size, int flags, u64 limit_ns) {
    return Operation(*this, limit_ns, entryOf(io_uring_prep_send, fd, from, size, flags | MSG_NOSIGNAL));
}
Operation Ring::sendmsg(int fd, const msghdr* message, int flags, u64 limit_ns) {
    return Operation(*this, limit_ns, entryOf(io_uring_prep_sendmsg, fd, message, static_cast<unsigned>(flags | MSG_NOSIGNAL)));
}
Operation Ring::read(int fd, void* into, std::size_t size, u64 at) {
    return Operation(*this, 0, entryOf(io_uring_prep_read, fd, into, static_cast<unsigned>(size), at));
}
Operation Ring::write(int fd, const void* from, std::size_t size, u64 at) {
    return Operation(*this, 0, entryOf(io_uring_prep_write, fd, from, static_cast<unsigned>(size), at));
}
Operation Ring::readv(int fd, std::span<const iovec> into, u64 at) {
    return Operation(*this, 0, entryOf(io_uring_prep_readv, fd, into.data(), static_cast<unsigned>(into.size()), at));
}
Operation Ring::writeThrough(int fd, const void* from, std::size_t size, u64 at) {
    io_uring_sqe e = entryOf(io_uring_prep_write, fd, from, static_cast<unsigned>(size), at);
    e.rw_flags = RWF_DSYNC;
    return Operation(*this, 0, e);
}
Operation Ring::writev(int fd, std::span<const iovec> from, u64 at) {
    return Operation(*this, 0, entryOf(io_uring_prep_writev, fd, from.data(), static_cast<unsigned>(from.size()), at));
}
Operation Ring::sync(int fd) { return Operation(*this, 0, entryOf(io_uring_prep_fsync, fd, IORING_FSYNC_DATASYNC)); }
Operation Ring::poll(int fd, short events, u64 limit_ns) {
    return Operation(*this, limit_ns,
                     entryOf(io_uring_prep_poll_add, fd, static_cast<unsigned>(static_cast<unsigned short>(events))));
}
void Ring::cancelNow(int fd) {
    io_uring_sqe* e = entry();
    io_uring_prep_cancel_fd(e, fd, IORING_ASYNC_CANCEL_ALL);
    io_uring_sqe_set_data(e, nullptr);
}

// --- running ----------------------------------------------------------------------------------------

Monotonic Ring::now() { return {readClock(CLOCK_BOOTTIME)}; }
Wall Ring::wall() { return {readClock(CLOCK_REALTIME)}; }

io_uring_sqe* Ring::freeEntry() { return poller_ ? poller_->entry() : io_uring_get_sqe(&ring_); }

io_uring_sqe* Ring::entry(unsigned n_together) {
    if (poller_) return poller_->entry();
    while (io_uring_sq_space_left(&ring_) < n_together) {
        const int r = io_uring_submit(&ring_);
        CHECK(r >= 0 || r == -EINTR || r == -EAGAIN || r == -EBUSY);
        if (r < 0) io_uring_get_events(&ring_);
    }
    io_uring_sqe* e = io_uring_get_sqe(&ring_);
    std::memset(static_cast<void*>(e), 0, options_.sqe128 ? 2 * sizeof *e : sizeof *e);
    return e;
}

void Ring::spawn(Task<> root) { runRoot(std::move(root), roots_); }

void Ring::run() {
    for (;;) {
        ReadyQueue::drain();
        if (stopped_ || roots_ == 0) break;
        turn();
    }
    stopped_ = false;
}

void Ring::runUntil(const bool& done) {
    for (;;) {
        ReadyQueue::drain();
        if (done) return;
        turn();
    }
}

void Ring::turn() {
    fireTimers();
    submit(ReadyQueue::empty());
    if (reap() > 0 && options_.spin_ns) noteWork();
}

// Who hears a heartbeat now and then must not spin after it: the answer's own completion would always pay for that.
void Ring::noteWork() {
    lastWork_ = now().value;
    if (lastWork_ >= window_ + kWindowNs) {
        busyBefore_ = inWindow_ >= kBusyTurns && lastWork_ < window_ + 2 * kWindowNs;
        window_ = lastWork_;
        inWindow_ = 0;
    }
    inWindow_++;
}

void Ring::submit(bool wait) {
    for (Guest* g : guests_) g->prepare();
    // One guest may make another speak (a server's answers fill a connection): that leaves in this submission
    // too. Two that go on for ever get their turn again, without sleeping in between.
    for (int round = 0; round < 8 && !soon_.empty(); round++) {
        std::swap(soon_, calling_);
        for (Guest* g : calling_) g->prepare();
        calling_.clear();
    }
    if (!soon_.empty() || !ReadyQueue::empty()) wait = false;

    if (poller_) return poller_->run(!wait ? 0 : timers_.empty() ? Poller::kNever : at(**timers_.begin()).value);
    const bool kernel_has_work = io_uring_smp_load_acquire(ring_.sq.kflags) & (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW);
    if (!wait || io_uring_cq_ready(&ring_) > 0) {
        if (io_uring_sq_ready(&ring_) > 0) (void)io_uring_submit_and_get_events(&ring_);
        else if (kernel_has_work) io_uring_get_events(&ring_);
        return;
    }
    const u64 deadline = timers_.empty() ? 0 : at(**timers_.begin()).value;
    if (options_.spin_ns) {
        if (inWindow_ < kBusyTurns && !busyBefore_) untried_ = 0;
        else if (faith_ > 0 || ++untried_ >= kTryAgainAfter) {
            untried_ = 0;
            if (io_uring_sq_ready(&ring_) > 0) (void)io_uring_submit_and_get_events(&ring_);
            u64 until = lastWork_ + options_.spin_ns;
            if (deadline && deadline < until) until = deadline;
            if (spin(until)) return;
        }
    }
    io_uring_cqe* first = nullptr;
    __kernel_timespec limit{};
    if (deadline) {
        const u64 t = now().value;
        limit = toTimespec(deadline > t ? deadline - t : 0);
    }
    const int r = io_uring_submit_and_wait_timeout(&ring_, &first, 1, deadline ? &limit : nullptr, nullptr);
    CHECK(r >= 0 || r == -ETIME || r == -EINTR || r == -EAGAIN || r == -EBUSY);
}

// True: something has completed.
bool Ring::spin(u64 until) {
    do {
        if (io_uring_cq_ready(&ring_) == 0 && (io_uring_smp_load_acquire(ring_.sq.kflags) & IORING_SQ_TASKRUN))
            io_uring_get_events(&ring_);
        if (io_uring_cq_ready(&ring_) > 0) {
            faith_ = std::min(faith_ + 2, kMaxFaith);
            return true;
        }
        for (int i = 0; i < 8; i++) relax();
    } while (now().value < until);
    faith_ = std::max(faith_ - 1, 0);
    return false;
}

unsigned Ring::reap() {
    if (poller_) return poller_->reap();
    io_uring_cqe* cqe;
    unsigned head, seen = 0;
    io_uring_for_each_cqe(&ring_, head, cqe) {
        seen++;
        if (auto* c = static_cast<Completion*>(io_uring_cqe_get_data(cqe))) c->complete(cqe->res);
    }
    io_uring_cq_advance(&ring_, seen);
    return seen;
}

void Ring::fireTimers() {
    if (timers_.empty()) return;
    const Monotonic t = now();
    while (!timers_.empty() && at(**timers_.begin()) <= t) {
        Timer* first = *timers_.begin();
        timers_.erase(timers_.begin());
        setFired(*first);
        first->fire();
    }
}

// --- other threads ----------------------------------------------------------------------------------

void Ring::listen() {
    io_uring_sqe* e = entry();
    io_uring_prep_read(e, bellFd_, &bellCount_, sizeof bellCount_, 0);
    io_uring_sqe_set_data(e, static_cast<Completion*>(&bell_));
}

void Ring::post(std::function<void()> f) {
    std::unique_lock hold(lock_);
    const bool first = posted_.empty();
    posted_.push_back(std::move(f));
    hold.unlock();
    if (first) CHECK(::eventfd_write(bellFd_, 1) == 0);
}

void Ring::takePosted(int) {
    listen();
    std::unique_lock hold(lock_);
    const auto all = std::exchange(posted_, {});
    hold.unlock();
    for (const auto& f : all) f();
}

} // namespace skua
