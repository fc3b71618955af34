// Sends bytes to a process on this machine without copying them: the socket refers to the sender's pages (vmsplice and splice),
// and the receiver copies straight from those. MSG_ZEROCOPY does not help here, because it copies on loopback.
#pragma once

#include <span>
#include "core/base/types.h"

namespace skua::net {

// Returns how many bytes the socket took at once, and never waits. The caller sends the rest in the usual way, which also
// reports errors. It returns 0 where the system calls are forbidden.
//
// The bytes must stay unchanged until the peer has read them. Only an answer of the peer proves that.
std::size_t lendToLocalPeer(int socket, std::span<const u8> bytes);

} // namespace skua::net
