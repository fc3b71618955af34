// What the `admin` commands share: servers and disks by what people call them; who shall lead what.
#pragma once

#include <map>
#include <optional>
#include <string>
#include "client/cli/command.h"

namespace skua::cli {

// By name, else by id. Invalid: there is none; it names the command that lists them.
Result<registry::ServerRow> serverNamed(const registry::ClusterMap& map, const std::string& text);
// By id, or by the name of the server whose only disk it is. Invalid: there is none, or it has several, which are listed.
Result<registry::DiskRow> diskNamed(const registry::ClusterMap& map, const std::string& text);
struct NamedDisk {
    registry::DiskRow row;
    std::string text; // "disk 3 of blocks-2"
};
// One disk by its number, or all of a server.
Result<std::vector<NamedDisk>> disksNamed(const registry::ClusterMap& map, const std::string& text);
// Removes the disks that disksNamed() finds, unless a file needs one of them. Returns the exit code.
int removeDisks(client::Process& process, const std::string& text);
// "registry", "cdc", "shard:3" and back.
Result<GroupId> groupNamed(const std::string& text);
std::string groupName(GroupId group);

struct LeaderMove {
    GroupId group;
    raft::Member to;
    ServerId from;
};
// The next leadership to hand over so that nobody leads two groups more than another one that could; none: it is so. As
// the registry does by itself, some every few seconds (registry/members.cc:spreadLeaders).
std::optional<LeaderMove> nextLeaderMove(const registry::ClusterMap& map, const std::map<u32, registry::ServerHint>& hints);

// Voters of the group that are there: their server is up, and has the very copy that votes.
std::size_t votersThere(const registry::ClusterMap& map, const registry::GroupRow& group,
                        const std::map<u32, registry::ServerHint>& hints);

// Runs `work` with a client and connections that show the cluster's key, which everything that changes the cluster needs
// (core/net/rights.h). skua.conf of a local cluster names the key.
int withClusterKey(client::Process& process, const std::function<Task<Result<>>(Client&, net::Pool&)>& work);

// None: the registry's leader runs release 2, which does not know levels.
Task<Result<std::optional<registry::GetLevels::Reply>>> levelsOf(Client& client);

// Tells the registry the time of the last backup. A failure is only printed.
Task<> noteBackup(Client& client, Wall taken);

void addAdminBackup(Commands& all);
void addAdminDisks(Commands& all);
void addAdminDrain(Commands& all);
void addAdminLeaders(Commands& all);
void addAdminRebuild(Commands& all);
void addAdminRecover(Commands& all);
void addAdminRestore(Commands& all);
void addAdminScrub(Commands& all);
void addAdminUpgrade(Commands& all);

} // namespace skua::cli
