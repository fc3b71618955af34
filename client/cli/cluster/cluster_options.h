// What `cluster` commands share: where the cluster is, and how its processes are started.
#pragma once

#include "client/cli/cluster/local_cluster.h"
#include "client/cli/command.h"

namespace skua::cli {

// --dir, else SKUA_DIR, else the folder of the configuration that the environment names, else the default.
std::string clusterDir(const std::string& flag);

struct UpOptions {
    std::string dir, mount;
    std::vector<std::string> set, disk;
    u64 disks = 8, shards = 8, replicas = 3;
    bool s3 = false, disks_given = false, shards_given = false, replicas_given = false;
};
int clusterUp(UpOptions options);

// The cluster in that folder, which may have been moved. The Error says what to do.
Result<LocalCluster> existingCluster(const std::string& dir);

} // namespace skua::cli
