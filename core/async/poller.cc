#include "core/async/poller.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <unistd.h>
#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include "core/async/clock.h"
#include "core/async/operation.h"

namespace skua {

namespace {

// An entry holds pointers as numbers.
template <class T>
T* pointerOf(u64 address) {
    return reinterpret_cast<T*>(address); // NOLINT(performance-no-int-to-ptr)
}

int resultOf(ssize_t returned) { return returned < 0 ? -errno : static_cast<int>(returned); }

u64 sinceBoot() { return readClock(CLOCK_BOOTTIME); }

// The events that the descriptor has now.
int eventsOf(int fd, u32 wanted) {
    pollfd one{fd, static_cast<short>(wanted), 0};
    return ::poll(&one, 1, 0) > 0 ? one.revents : 0;
}

bool isReading(const io_uring_sqe& e) { return e.opcode == IORING_OP_READ || e.opcode == IORING_OP_READV; }

// A read, a write or a sync. It may block.
int transfer(const io_uring_sqe& e) {
    if (e.opcode == IORING_OP_FSYNC) return resultOf(e.fsync_flags & IORING_FSYNC_DATASYNC ? ::fdatasync(e.fd) : ::fsync(e.fd));
    const bool several = e.opcode == IORING_OP_READV || e.opcode == IORING_OP_WRITEV;
    const iovec one{pointerOf<void>(e.addr), e.len};
    const auto at = [&](off_t offset) {
        const auto call = isReading(e) ? ::preadv2 : ::pwritev2;
        return resultOf(
            call(e.fd, several ? pointerOf<iovec>(e.addr) : &one, several ? static_cast<int>(e.len) : 1, offset, e.rw_flags));
    };
    const int result = at(static_cast<off_t>(e.off));
    if (result != -EOPNOTSUPP || e.rw_flags != RWF_DSYNC) return result == -ESPIPE ? at(-1) : result;
    io_uring_sqe plain = e; // An emulator such as qemu-user has no writes with flags.
    plain.rw_flags = 0;
    const int written = transfer(plain);
    return written < 0 || ::fdatasync(e.fd) == 0 ? written : -errno;
}

bool blocks(const io_uring_sqe& e) {
    if (e.opcode == IORING_OP_WRITE || e.opcode == IORING_OP_WRITEV || e.opcode == IORING_OP_FSYNC) return true;
    struct stat st{};
    return isReading(e) && (::fstat(e.fd, &st) != 0 || S_ISREG(st.st_mode) || S_ISBLK(st.st_mode));
}

} // namespace

struct Poller::Job {
    io_uring_sqe entry{};
    u64 limit = kNever; // by CLOCK_BOOTTIME
    int result = 0;     // from a thread
    int moved = 0;      // bytes so far, with MSG_WAITALL
    bool connecting = false;
    std::optional<std::multimap<u64, Job*>::iterator> inLimits;

    u32 events() const {
        if (entry.opcode == IORING_OP_POLL_ADD) return entry.poll32_events & 0xffff;
        return entry.opcode == IORING_OP_RECV || entry.opcode == IORING_OP_ACCEPT || isReading(entry) ? POLLIN : POLLOUT;
    }
    // None: it has to wait for events().
    std::optional<int> attempt() {
        const int got = once();
        if (got == -EAGAIN || got == -EINTR) return {};
        return got <= 0 && moved > 0 ? moved : got;
    }

private:
    int once() {
        switch (entry.opcode) {
            case IORING_OP_NOP: return 0;
            case IORING_OP_RECV:
            case IORING_OP_SEND:
            case IORING_OP_SENDMSG: return exchange();
            case IORING_OP_CONNECT: return connect();
            case IORING_OP_ACCEPT:
                ::fcntl(entry.fd, F_SETFL, ::fcntl(entry.fd, F_GETFL) | O_NONBLOCK);
                return resultOf(::accept4(entry.fd, pointerOf<sockaddr>(entry.addr), pointerOf<socklen_t>(entry.addr2),
                                          static_cast<int>(entry.accept_flags)));
            case IORING_OP_POLL_ADD: {
                const int ready = eventsOf(entry.fd, events());
                return ready == 0 ? -EAGAIN : ready & POLLNVAL ? -EBADF : ready;
            }
            case IORING_OP_READ:
            case IORING_OP_READV: return eventsOf(entry.fd, POLLIN) == 0 ? -EAGAIN : transfer(entry);
            default: return -EINVAL;
        }
    }

    int exchange() {
        const iovec one{pointerOf<void>(entry.addr), entry.len};
        msghdr message{};
        std::span<const iovec> all(&one, 1);
        if (entry.opcode == IORING_OP_SENDMSG) {
            message = *pointerOf<msghdr>(entry.addr);
            all = {message.msg_iov, message.msg_iovlen};
        }
        std::vector<iovec> rest;
        auto skipped = static_cast<std::size_t>(moved);
        std::size_t left = 0;
        for (const iovec& part : all) {
            const std::size_t behind = std::min(skipped, part.iov_len);
            skipped -= behind;
            left += part.iov_len - behind;
            if (behind < part.iov_len) rest.push_back({static_cast<u8*>(part.iov_base) + behind, part.iov_len - behind});
        }
        message.msg_iov = rest.data();
        message.msg_iovlen = rest.size();
        const int flags = (static_cast<int>(entry.msg_flags) & ~MSG_WAITALL) | MSG_DONTWAIT;
        const int got = resultOf(entry.opcode == IORING_OP_RECV ? ::recvmsg(entry.fd, &message, flags)
                                                                : ::sendmsg(entry.fd, &message, flags));
        if (got <= 0) return got;
        moved += got;
        return (entry.msg_flags & MSG_WAITALL) && static_cast<std::size_t>(got) < left ? -EAGAIN : moved;
    }

    int connect() {
        if (connecting) {
            int error = 0;
            socklen_t size = sizeof error;
            if (eventsOf(entry.fd, POLLOUT) == 0) return -EAGAIN;
            return ::getsockopt(entry.fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? -error : -errno;
        }
        const int flags = ::fcntl(entry.fd, F_GETFL);
        ::fcntl(entry.fd, F_SETFL, flags | O_NONBLOCK);
        const int got = resultOf(::connect(entry.fd, pointerOf<sockaddr>(entry.addr), static_cast<socklen_t>(entry.off)));
        ::fcntl(entry.fd, F_SETFL, flags);
        connecting = got == -EINPROGRESS;
        // EAGAIN means that a local listener's queue is full, and no event tells when it has room again.
        return connecting ? -EAGAIN : got == -EAGAIN ? -ECONNREFUSED : got;
    }
};

Poller::Poller()
    : epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      timer_(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK)),
      bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      threads_(
          "files", kMostThreads, [](JobPtr& job) { job->result = transfer(job->entry); }, [this] { ::eventfd_write(bell_, 1); }) {
}

Result<std::unique_ptr<Poller>> Poller::make() {
    std::unique_ptr<Poller> poller(new Poller());
    if (poller->epoll_ < 0 || poller->timer_ < 0 || poller->bell_ < 0) return kernelError(-errno, "event loop");
    for (const int fd : {poller->timer_, poller->bell_}) {
        epoll_event event{EPOLLIN, {.fd = fd}};
        if (::epoll_ctl(poller->epoll_, EPOLL_CTL_ADD, fd, &event) != 0) return kernelError(-errno, "event loop");
    }
    return poller;
}

Poller::~Poller() {
    threads_.stop();
    for (const int fd : {epoll_, timer_, bell_})
        if (fd >= 0) ::close(fd);
}

// With the timeout that is linked to it.
Poller::JobPtr Poller::takeEntry() {
    auto job = std::make_unique<Job>();
    job->entry = entries_.front();
    entries_.pop_front();
    if (!(job->entry.flags & IOSQE_IO_LINK) || entries_.empty()) return job;
    CHECK(entries_.front().opcode == IORING_OP_LINK_TIMEOUT);
    const auto& time = *pointerOf<__kernel_timespec>(entries_.front().addr);
    entries_.pop_front();
    job->limit = sinceBoot() + static_cast<u64>(time.tv_sec) * kSecond + static_cast<u64>(time.tv_nsec);
    return job;
}

void Poller::start(JobPtr job) {
    const int fd = job->entry.fd;
    if (job->entry.opcode == IORING_OP_ASYNC_CANCEL) return finish(std::move(job), failAll(fd, -ECANCELED));
    if (blocks(job->entry)) return threads_.add(std::move(job));
    if (const auto result = job->attempt()) return finish(std::move(job), *result);
    if (job->limit != kNever) job->inLimits = limits_.emplace(job->limit, job.get());
    waiting_[fd].push_back(std::move(job));
    arm(fd);
}

void Poller::finish(JobPtr job, int result) {
    if (job->inLimits) limits_.erase(*job->inLimits);
    results_.emplace_back(job->entry.user_data, result < 0 && job->moved > 0 ? job->moved : result);
}

// Asks for one event. The kernel forgets a descriptor when it is closed, so nothing has to be taken back.
void Poller::arm(int fd) {
    epoll_event event{EPOLLONESHOT, {.fd = fd}};
    for (const JobPtr& job : waiting_.at(fd)) event.events |= job->events();
    if (::epoll_ctl(epoll_, EPOLL_CTL_MOD, fd, &event) == 0 || ::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0) return;
    failAll(fd, -errno);
}

void Poller::retry(int fd) {
    const auto jobs = waiting_.extract(fd);
    if (!jobs) return;
    for (JobPtr& job : jobs.mapped()) {
        if (const auto result = job->attempt()) finish(std::move(job), *result);
        else waiting_[fd].push_back(std::move(job));
    }
    if (waiting_.contains(fd)) arm(fd);
}

// Returns how many jobs were waiting for the descriptor.
int Poller::failAll(int fd, int error) {
    const auto jobs = waiting_.extract(fd);
    if (!jobs) return 0;
    for (JobPtr& job : jobs.mapped()) finish(std::move(job), error);
    return static_cast<int>(jobs.mapped().size());
}

void Poller::expire() {
    if (limits_.empty()) return;
    for (const u64 now = sinceBoot(); !limits_.empty() && limits_.begin()->first <= now;) {
        const Job* late = limits_.begin()->second;
        const auto all = waiting_.find(late->entry.fd);
        const auto place = std::ranges::find(all->second, late, &JobPtr::get);
        JobPtr job = std::move(*place);
        all->second.erase(place);
        if (all->second.empty()) waiting_.erase(all);
        finish(std::move(job), -ECANCELED);
    }
}

void Poller::run(u64 until) {
    while (!entries_.empty()) start(takeEntry());
    if (!limits_.empty()) until = std::min(until, limits_.begin()->first);
    const bool sleeps = until != 0 && results_.empty();
    // A timer that rings too early costs one more turn, and setting it for every sleep would cost more.
    if (sleeps && until < timerSetTo_) {
        const itimerspec time{{}, {static_cast<time_t>(until / kSecond), static_cast<long>(until % kSecond)}};
        CHECK(::timerfd_settime(timer_, TFD_TIMER_ABSTIME, &time, nullptr) == 0);
        timerSetTo_ = until;
    }
    std::array<epoll_event, 256> events;
    const int count = ::epoll_wait(epoll_, events.data(), events.size(), sleeps ? -1 : 0);
    CHECK(count >= 0 || errno == EINTR);
    for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
        if (event.data.fd == timer_) {
            u64 rung = 0;
            if (::read(timer_, &rung, sizeof rung) > 0) timerSetTo_ = kNever;
        } else if (event.data.fd == bell_) {
            eventfd_t rung = 0;
            ::eventfd_read(bell_, &rung);
            for (JobPtr& job : threads_.takeFinished()) {
                const int result = job->result;
                finish(std::move(job), result);
            }
        } else {
            retry(event.data.fd);
        }
    }
    expire();
}

unsigned Poller::reap() {
    const auto results = std::exchange(results_, {});
    for (const auto& [completion, result] : results)
        if (completion != 0) pointerOf<Completion>(completion)->complete(result);
    return static_cast<unsigned>(results.size());
}

} // namespace skua
