// What `cluster` commands make right in a cluster's folder before they start or end anything there.
//
//   moveIn        the folder was moved, restored or copied since its processes last started
//   makeWhole     skua.conf or a key is missing or empty, as after a power cut
//
//   D/run/PLACE:  the folder's path and its inode. Commands, pids and addresses in D/run are of that place.
//
// Blocking calls, under LocalCluster::lock() where something may start.
#pragma once

#include <string>
#include <vector>
#include "client/local/local_cluster.h"
#include "core/base/config.h"

namespace skua::local {

// `given`, else the folder of the local cluster that SKUA_CONFIG names, else defaultClusterFolder().
std::string clusterDir(const std::string& given);
// The cluster in that folder, which may have been moved. The detail of an error says what to do.
Result<LocalCluster> existingCluster(const std::string& dir);

// Moved or restored: paths in D/run are changed to the new ones, and processes that still run are kept.
// A copy, whose original is still there: it gets a cluster key of its own (with the same id), so that its processes and those of
// the original refuse each other, and new addresses; processes and mounts in D/run are the original's and are forgotten. Disks
// outside of the folder belong to the original: `disks` names the copies of these, by number; an Error if there are none.
Result<> moveIn(const LocalCluster& cluster, const std::vector<std::string>& disks);

// `disks`, `shards` and `replicas` in skua.conf record what the cluster has. An Error if somebody has changed them: `up` would
// leave servers out, or make new ones.
Result<> checkCounts(const LocalCluster& cluster, const Config& config);

struct Counts {
    u64 disks = 8, shards = 8, replicas = 3;
};
// Makes what is missing of skua.conf and the keys, for a new cluster from `counts`, else from what is there. A key is never
// replaced. An Error if the data's key is lost.
Result<> makeWhole(const LocalCluster& cluster, const Counts& counts);

} // namespace skua::local
