#include "core/net/sockets/dial.h"

#include <unistd.h>
#include <cerrno>
#include "core/net/sockets/socket.h"

namespace skua::net {

namespace {
constexpr u64 kStart = 250 * kMillisecond;
}

Task<Result<int>> Dial::next() {
    won_ = -1;
    why_.clear();
    TaskGroup attempts;
    const std::vector<SocketAddress> all = left_;
    for (std::size_t i = 0; i < all.size() && won_ < 0 && !cancelled_; i++) {
        attempts.spawn(attempt(all[i]));
        const bool last = i + 1 == all.size();
        const u64 end = ring_.now().value + kStart;
        while (won_ < 0 && !open_.empty()) {
            const u64 now = ring_.now().value;
            if (!last && now >= end) break;
            Event::Waiter changed(changed_, last ? nullptr : &ring_, last ? 0 : end - now);
            (void)co_await changed;
        }
    }
    for (const int fd : open_) ring_.cancelNow(fd);
    co_await attempts.all();
    if (won_ < 0) co_return Error(Code::Unavailable, cancelled_ ? "stopping" : why_);
    co_return won_;
}

Task<> Dial::attempt(SocketAddress to) {
    const int fd = ::socket(to.family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
    int result = fd < 0 ? -errno : 0;
    if (fd >= 0) {
        tuneSocket(fd, to.loopback());
        open_.insert(fd);
        Operation op = ring_.connect(fd, to.get(), to.size, limit_ns_);
        (void)co_await op;
        open_.erase(fd);
        result = op.result();
    }
    const bool late = won_ >= 0 || cancelled_; // it is left for the next time
    if (result >= 0 && !late) won_ = fd;
    else if (fd >= 0) ::close(fd);
    if (!late) std::erase_if(left_, [&](const SocketAddress& a) { return a.text() == to.text(); });
    if (result < 0 && !late && why_.empty())
        why_ = kernelError(result, several_ ? name_ + " (" + to.text().text + ")" : name_).detail;
    changed_.pulse();
}

void Dial::cancel() {
    cancelled_ = true;
    for (const int fd : open_) {
        ring_.cancelNow(fd);
        ::shutdown(fd, SHUT_RDWR);
    }
}

} // namespace skua::net
