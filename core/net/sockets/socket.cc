#include "core/net/sockets/socket.h"

#include <netinet/tcp.h>
#include <unistd.h>
#include <cerrno>
#include "core/async/operation.h"

namespace skua::net {

Result<Listening> listenOn(const std::string& address) {
    TRY(SocketAddress at, resolveAddress(Address{address}));
    const int fd = ::socket(at.family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return kernelError(-errno, "socket for " + address);
    const int one = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (::bind(fd, at.get(), at.size) != 0 || ::listen(fd, 1024) != 0) {
        const int e = errno;
        ::close(fd);
        if (e == EADDRINUSE)
            return Error(Code::Exists, "address " + address + " is in use by another process; choose another port, or port 0");
        return kernelError(-e, "cannot listen on " + address);
    }
    at.size = sizeof at.storage;
    CHECK(::getsockname(fd, at.get(), &at.size) == 0);
    return Listening{fd, at};
}

void tuneSocket(int fd, bool loopback) {
    auto set = [fd](int level, int name, int value) { setsockopt(fd, level, name, &value, sizeof value); };
    set(IPPROTO_TCP, TCP_NODELAY, 1);
    if (!loopback) set(IPPROTO_TCP, TCP_NOTSENT_LOWAT, 128 << 10); // on loopback it would cut lent payloads short
    set(SOL_SOCKET, SO_KEEPALIVE, 1);
    set(IPPROTO_TCP, TCP_KEEPIDLE, 10);
    set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
    set(IPPROTO_TCP, TCP_KEEPCNT, 3);
    set(IPPROTO_TCP, TCP_USER_TIMEOUT, 30'000);                            // ms: sent, and nobody acknowledges
    if (loopback) setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5); // 1.3 to 1.6 x BBR there
}

bool isLoopback(int socket) {
    SocketAddress peer;
    return ::getpeername(socket, peer.get(), &peer.size) == 0 && peer.loopback();
}

} // namespace skua::net
