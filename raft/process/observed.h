// What a metadata server tells those who watch it (core/net/monitor.h).
#pragma once

#include "core/net/monitor.h"
#include "raft/host/server.h"

namespace skua::raft {

// `role`: "shard".
net::Observed observed(const Server& server, const std::string& role, Moment now);

} // namespace skua::raft
