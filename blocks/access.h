// Access: whether a block server serves a request of this peer (docs/operating/security.md). Pure.
//
// Everybody needs a read key to read. A key with limits also needs a write key to write, which the shard gives to the owner of
// a reservation. A block's id contains its reservation, so nobody can fill, finish or drop the blocks of another client.
#pragma once

#include "blocks/messages.h"
#include "core/net/security/handshake.h"

namespace skua::blocks {

Result<> checkAccess(const net::Keys& keys, const net::Peer& peer, const Request& request);

} // namespace skua::blocks
