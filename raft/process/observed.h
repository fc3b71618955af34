// What a metadata server tells those who watch it (core/net/monitoring/monitor.h).
#pragma once

#include "core/net/monitoring/monitor.h"
#include "raft/host/server.h"
#include "raft/process/lag_watch.h"

namespace skua::raft {

// `role`: "shard".
net::Observed observed(const Server& server, const LagWatch& lag, const std::string& role, Moment now);

} // namespace skua::raft
