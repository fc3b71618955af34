// Monitoring: what a metadata server tells those who watch it (core/net/monitoring/monitor.h), and `skua status` of its lag.
//
// It belongs to the ring's thread, and its tasks run until the process ends.
#pragma once

#include "core/net/monitoring/monitor.h"
#include "core/net/server.h"
#include "raft/host/server.h"
#include "raft/process/lag_watch.h"

namespace skua::raft {

class Monitoring {
public:
    explicit Monitoring(Ring& ring) : ring_(ring) {}

    Result<> listen(const std::string& address) { return monitor_.start(address); }
    // `role`: "shard".
    Task<> publish(const Server& server, const net::Server& network, std::string role);
    Task<> watchLag(Server& server, const registry::ClusterMap& map, u64 store);

private:
    Ring& ring_;
    net::Monitor monitor_;
    LagWatch lag_;
};

} // namespace skua::raft
