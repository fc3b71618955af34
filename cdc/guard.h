// Guard: what the limits of a key mean for the coordinator's requests (docs/operating/security.md). Pure.
//
// The coordinator does not know the volume of a directory. So its steps name the key's volume, and the shards check them
// (shard/access/guard.h).
#pragma once

#include "cdc/messages.h"

namespace skua::cdc {

// It replaces the owner in the request of a squashed key.
Result<> guard(const net::LimitsPtr& limits, Request& request);

} // namespace skua::cdc
