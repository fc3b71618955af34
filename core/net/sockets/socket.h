// Sets up TCP sockets. Blocking calls.
#pragma once

#include "core/net/sockets/address.h"

namespace skua::net {

struct Listening {
    int fd = -1;           // the caller closes it
    SocketAddress address; // with the port that the kernel has chosen
};
// Exists: another process uses the address.
Result<Listening> listenOn(const std::string& address);

// Options of a connected socket: no delay, keepalive, CUBIC on loopback (docs/internals/architecture.md, "What the hardware
// costs").
void tuneSocket(int fd, bool loopback);
// Whether the peer of a connected socket has a loopback address.
bool isLoopback(int socket);

} // namespace skua::net
