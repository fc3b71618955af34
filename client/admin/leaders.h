// Moves the leadership of metadata groups. The pool must show the cluster's key. A move is complete when another server leads and
// the registry knows it; Unavailable means that this did not happen within ten seconds.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

struct LeaderMove {
    GroupId group;
    raft::Member to;
    ServerId from;
};
// The next leadership to hand over so that nobody leads two groups more than another one that could; none: it is so. As
// the registry does by itself, some every few seconds (registry/members.cc:spreadLeaders).
std::optional<LeaderMove> nextLeaderMove(const registry::ClusterMap& map, const Hints& hints);

struct LeaderChange {
    GroupId group;
    std::string from, to; // names of servers; the same if nothing had to move
};
// `group_text` is taken by groupNamed(). If `to` is empty, the member with the longest log becomes the leader.
Task<Result<LeaderChange>> transferLeader(Client& client, net::Pool& pool, std::string group_text, std::string to);
// Makes the moves of nextLeaderMove(), and calls `moved` after each. Returns their number.
Task<Result<u32>> balanceLeaders(Client& client, net::Pool& pool, std::function<void(const LeaderChange&)> moved);

} // namespace skua::admin
