#include "core/net/sockets/listen.h"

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

} // namespace skua::net
