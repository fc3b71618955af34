// What only block servers know about their disks: folders and counters. For status, top and `admin servers`.
#pragma once

#include <map>
#include "blocks/messages.h"
#include "client/map/cluster.h"
#include "client/process.h"

namespace skua::cli {

using DiskInfos = std::map<u32, blocks::DiskInfo>; // by the disk's id

// Asks all block servers that are up, for at most a second. The disks of a server that does not answer are left out.
Task<> askDiskInfos(net::Transport& transport, client::Cluster& cluster, DiskInfos& infos);
// The folders of disks, by id. If a server does not answer, only its own machine knows them.
std::map<u32, std::string> diskFolders(client::Process& process);

} // namespace skua::cli
