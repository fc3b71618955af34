// Changes the state of disks, and checks whether a change is safe. Disks are named as disksNamed() takes them, in a map that is
// fetched first. The client must show the cluster's key. NotPermitted means that a check has failed; its detail says what to do.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

Task<Result<std::vector<NamedDisk>>> findDisks(Client& client, std::string text);
// Checks nothing.
Task<Result<>> setDisk(Client& client, BlockServiceId disk, registry::DiskState state);
// Sets the state of a single disk, and returns the disk as it was. Only `force` declares a disk dead that responds.
Task<Result<NamedDisk>> declareDisk(Client& client, std::string text, registry::DiskState state, bool force);

// A drain must leave enough failure domains to write files with the root directory's policy. If those files would only miss
// blocks, the drain is allowed, and the result says how many domains are needed and left. Otherwise it is empty.
Task<Result<std::string>> checkDrain(Client& client, std::vector<NamedDisk> leaving);
// Whether a disk has blocks of files that are still being written. A drain does not move those, because no shard lists them yet.
// kUnknown: the disk does not respond, or has not listed all its blocks at `end`, by the client's clock. Shards of earlier
// releases cannot tell, and count as having none. Only `servers` must show the cluster's key.
enum class Writers { kNone, kSome, kUnknown };
Task<Result<Writers>> writersOf(Client& client, net::Transport& servers, BlockServiceId disk, u64 end = ~u64{0});
// Returns the disks if each of them is dead or drained, and no file or writer needs it.
Task<Result<std::vector<NamedDisk>>> removableDisks(Client& client, net::Transport& servers, std::string text);
// Servers of which no disk is left when the named ones are gone.
std::vector<std::string> emptiedServers(const registry::ClusterMap& map, const std::string& text);

} // namespace skua::admin
