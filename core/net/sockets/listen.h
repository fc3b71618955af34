// Opens a TCP port for a server. Blocking calls.
#pragma once

#include "core/net/sockets/address.h"

namespace skua::net {

struct Listening {
    int fd = -1;           // the caller closes it
    SocketAddress address; // with the port that the kernel has chosen
};
// Exists: another process uses the address.
Result<Listening> listenOn(const std::string& address);

} // namespace skua::net
