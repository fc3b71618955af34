// Finds servers, disks and groups in a cluster map by what people call them, and tells what the registry's hints say about them.
// All functions are pure. A pointer that they return is valid as long as the map or the hints are unchanged.
#pragma once

#include <map>
#include "core/cluster/registry_messages.h"

namespace skua::admin {

using Hints = std::map<u32, registry::ServerHint>; // by the server's id

// Finds a server by its name or its id. If there is no such server, the error names the command that lists them.
Result<registry::ServerRow> serverNamed(const registry::ClusterMap& map, const std::string& text);
const registry::ServerRow* serverWithId(const registry::ClusterMap& map, ServerId id); // null: there is none
// For a server that the map does not have, it returns `unknown`, or else "server 7".
std::string serverName(const registry::ClusterMap& map, ServerId id, const char* unknown = nullptr);

struct NamedDisk {
    registry::DiskRow row;
    std::string text; // "disk 3 of blocks-2"
};
// One disk by its number, or all of a server.
Result<std::vector<NamedDisk>> disksNamed(const registry::ClusterMap& map, const std::string& text);
// By id, or by the name of the server whose only disk it is. Invalid: there is none, or it has several, which are listed.
Result<registry::DiskRow> diskNamed(const registry::ClusterMap& map, const std::string& text);
std::vector<u32> disksOf(const registry::ClusterMap& map, ServerId server); // their ids
const char* stateName(registry::DiskState state);

// "registry", "cdc", "shard:3" and back.
Result<GroupId> groupNamed(const std::string& text);
std::string groupName(GroupId group);
registry::ServerRole roleFor(GroupId group); // of the servers that can be its members

const registry::ServerHint* hintIfUp(const Hints& hints, ServerId server); // null: the server is not up
bool leads(const Hints& hints, ServerId server, GroupId group);
ServerId leaderOf(const Hints& hints, GroupId group); // 0: no server says that it leads the group
// Voters of the group that are there: their server is up, and has the very copy that votes.
std::size_t votersThere(const registry::ClusterMap& map, const registry::GroupRow& group, const Hints& hints);

} // namespace skua::admin
