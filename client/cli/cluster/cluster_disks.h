// Disks of a cluster on this machine. Each has a block server of its own, which is its failure domain: blocks-0, blocks-1, ...
//
//   D/blocks-N/disk0   or any other folder, which D/run/blocks-N.cmd names
//
// Blocking calls, under LocalCluster::lock().
#pragma once

#include "client/cli/cluster/cluster_options.h"

namespace skua::cli {

u64 freeBytes(const std::string& path); // of its file system

struct NewLocalDisk {
    std::string server, folder;
    u64 capacity = 0;
    std::string log_level;
};
// Formats the folder if it is not a disk yet. Returns the command that serves it.
Result<std::vector<std::string>> makeDisk(const LocalCluster& cluster, const NewLocalDisk& disk);

struct AddDiskOptions {
    std::string dir, path, capacity;
};
int clusterAddDisk(AddDiskOptions options);

// The folders of disks, by id. If a server does not answer, only its own machine knows them.
std::map<u32, std::string> diskFolders(client::Process& process);

// The server's disks were removed from the cluster: ends it, and `up` does not start it again. Returns a message for the user,
// or nothing if this is no server of a local cluster.
Result<std::string> retireServer(const std::string& config, const std::string& server);

} // namespace skua::cli
