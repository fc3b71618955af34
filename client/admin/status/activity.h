// What the cluster does at this moment: the counters of its servers, and the rates between two looks at them. A server that does
// not answer within a second is left out.
#pragma once

#include "client/admin/repairs.h"

namespace skua::admin {

using DiskInfos = std::map<u32, blocks::DiskInfo>; // by the disk's id

// Asks all block servers that are up for what only they know about their disks: folders and counters.
Task<> askDiskInfos(net::Transport& transport, client::Cluster& cluster, DiskInfos& infos);

// Counters since the servers started.
struct Counters {
    u64 at = 0;
    DiskInfos disks;
    std::map<u32, u64> requests; // by metadata server
};
// `servers`: connections that show the cluster key; null without it, and then nobody says how many requests there are.
Task<Result<Counters>> askCounters(Client& client, net::Transport& transport, net::Transport* servers);
// Returns the object that `skua top --json` prints.
nlohmann::json activityBetween(Client& client, const Counters& before, const Counters& now, const RepairReport& repairs);

} // namespace skua::admin
