// Disks of a cluster on this machine. Each has a block server of its own, which is its failure domain: blocks-0, blocks-1, ...
//
//   D/blocks-N/disk0   or any other folder, which D/run/blocks-N.cmd names
//
// Blocking calls. The detail of an error is a whole message.
#pragma once

#include "client/local/local_cluster.h"
#include "client/process.h"

namespace skua::local {

inline constexpr u64 kMostDisks = 64;

struct NewDisk {
    std::string server, folder;
    u64 capacity = 0;
    std::string log_level;
};
// Formats the folder if it is not a disk yet. Returns the process that serves it. The caller holds LocalCluster::lock().
Result<LocalProcess> makeDisk(const LocalCluster& cluster, const NewDisk& disk);

struct AddedDisk {
    u32 id = 0;
    std::string server, folder;
};
// Adds a disk to a running cluster, and waits until it is up. Without a `folder`, it lies in the cluster's. Without a `capacity`,
// it gets as much as the others have.
Result<AddedDisk> addDisk(const LocalCluster& cluster, const std::string& folder, u64 capacity, const Tell& warn);

// The folders of disks, by id. If a server does not answer, only its own machine knows them.
std::map<u32, std::string> diskFolders(client::Process& process);

// The server's disks were removed from the cluster: ends it, and `up` does not start it again. Returns a message for the user,
// or nothing if this is no server of a local cluster.
Result<std::string> retireServer(const std::string& config, const std::string& server);

} // namespace skua::local
