// Moves: which copy of a metadata group goes to another server without an administrator naming both. The registry's leader
// decides this, and keeps it only in memory. members.cc carries a move out, and the group's own log has the last word.
//
// One copy moves at a time in the whole cluster. The reasons, the most urgent first:
//   kLost     its server has been silent for long
//   kSurplus  the group has a voter too many, because the registry's previous leader did not finish a move
//   kLeaving  an administrator replaces its server with one that has a copy of this group already
//   kSpread   another server has at least two copies fewer
#pragma once

#include <map>
#include <optional>
#include "registry/schema.h"

namespace skua::registry {

inline constexpr u64 kJustHeardNs = 2 * kSecond;
inline constexpr u64 kGoneNs = 30 * kSecond;   // a change of members waits so long for a silent server
inline constexpr u64 kForgetNs = 10 * kSecond; // of silence, for a server without groups

// A metadata server as the leader sees it. A new leader counts both times from its own start.
struct Host {
    ServerRow row;
    u64 silent_ns = 0;
    u64 steady_ns = 0;    // for how long it has been heard without a break; 0: it is not heard
    bool takes = false;   // it may get more groups
    bool leaving = false; // an administrator waits to replace it
};

struct Move {
    enum class Why { kLost, kSurplus, kLeaving, kSpread };
    Why why{};
    GroupId group;
    raft::Member from, to; // kSurplus: `to` is a voter that stays
};

ServerRole roleOf(GroupId group);
inline std::string machineOf(const ServerRow& server) { return server.address.text.substr(0, server.address.text.rfind(':')); }

// The members of a new group: servers on different machines and in different failure domains where that is possible, then those
// with the fewest `copies`, which it counts up, then the next ones from number `first` on.
std::vector<raft::Member> chooseMembers(const std::vector<ServerRow>& servers, u32 replicas, std::size_t first,
                                        std::map<ServerId, u32>& copies);

// One look at the cluster. Its functions are pure.
struct Moves {
    std::map<ServerId, Host> hosts;
    std::map<GroupId, GroupRow> groups;
    std::map<GroupId, ServerId> leaders;
    std::map<ServerId, u32> copies;
    u32 replicas = 1;
    u64 dead_after_ns = 0; // of disks; a server is lost after three times as long

    std::optional<Move> next() const;
    // Whether the group is safe without `from`, judged by the servers that were heard within this time.
    bool safe(const Move& move, u64 within_ns) const;
    // Why the move must be given up; null if it can continue.
    const char* obstacle(const Move& move) const;
    std::string reason(const Move& move) const;
    // Whether both servers share groups, and `id` can leave all of these. A new leader that still `listens` assumes that
    // every server can take groups.
    bool canSeparate(ServerId id, ServerId with, bool listens) const;
    // Removes a silent server from the map that no group has or needs.
    std::optional<ReplaceServer> toForget() const;
    const Host& host(ServerId id) const;
};

} // namespace skua::registry
