// ClusterLevel: what a metadata server does for the cluster's level: it tells the registry what it can do, writes a new level
// into its folder, and lets the groups that it leads rise once all servers have done so (registry/levels.h).
//
// Belongs to the ring's thread.
#pragma once

#include "core/async/offload.h"
#include "core/net/group_caller.h"
#include "raft/host/server.h"
#include "raft/process/data_dir.h"
#include "raft/process/presence.h"

namespace skua::raft {

class ClusterLevel {
public:
    ClusterLevel(Ring& ring, Offload& offload, net::GroupCaller& registrar, const Presence& presence, DataDir& dir)
        : ring_(ring), offload_(offload), registrar_(registrar), presence_(presence), dir_(dir) {}

    // For ever.
    Task<> follow(Server& server);

private:
    // True: there is something new to tell.
    Task<bool> take(registry::Announce::Reply told);

    Ring& ring_;
    Offload& offload_;
    net::GroupCaller& registrar_;
    const Presence& presence_;
    DataDir& dir_;
};

} // namespace skua::raft
