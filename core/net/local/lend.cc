#include "core/net/local/lend.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>
#include <csignal>
#include <utility>

namespace skua::net {
namespace {

constexpr int kPipeBytes = 1 << 20;

// Carries references to pages. It is empty between two calls, so all sockets of a thread share one.
class PagePipe {
public:
    ~PagePipe() { discard(); }

    std::size_t pass(int socket, std::span<const u8> bytes) {
        if (ends_[0] < 0) {
            if (::pipe2(ends_, O_CLOEXEC | O_NONBLOCK) < 0) return 0;
            ::fcntl(ends_[0], F_SETPIPE_SZ, kPipeBytes); // a smaller pipe only needs more calls
        }
        std::size_t sent = 0;
        while (sent < bytes.size()) {
            const iovec rest{const_cast<u8*>(bytes.data()) + sent, bytes.size() - sent};
            const ssize_t held = ::vmsplice(ends_[1], &rest, 1, SPLICE_F_NONBLOCK);
            if (held <= 0) break;
            const ssize_t taken = ::splice(ends_[0], nullptr, socket, nullptr, static_cast<std::size_t>(held), SPLICE_F_NONBLOCK);
            if (taken > 0) sent += static_cast<std::size_t>(taken);
            if (taken == held) continue;
            discard();
            break;
        }
        return sent;
    }

private:
    void discard() {
        for (int& end : ends_)
            if (end >= 0) ::close(std::exchange(end, -1));
    }
    int ends_[2] = {-1, -1};
};

bool setNonBlocking(int socket, int on) { return ::ioctl(socket, FIONBIO, &on) == 0; }

} // namespace

std::size_t lendToLocalPeer(int socket, std::span<const u8> bytes) {
    // splice() has neither MSG_DONTWAIT nor MSG_NOSIGNAL.
    if (!setNonBlocking(socket, 1)) return 0;
    sigset_t broken_pipe, before;
    sigemptyset(&broken_pipe);
    sigaddset(&broken_pipe, SIGPIPE);
    ::pthread_sigmask(SIG_BLOCK, &broken_pipe, &before);
    thread_local PagePipe pipe;
    const std::size_t sent = pipe.pass(socket, bytes);
    const timespec no_wait{};
    if (sent < bytes.size()) ::sigtimedwait(&broken_pipe, nullptr, &no_wait);
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    setNonBlocking(socket, 0);
    return sent;
}

} // namespace skua::net
