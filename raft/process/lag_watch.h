// LagWatch: notices replicas of this process that stay behind their group, whatever the cause is. Such a server runs and answers,
// but the group cannot count on it when another one fails.
//
// A replica has caught up when it hears a leader, and has applied what was committed when it last caught up. So a busy follower
// that keeps pace is never behind, and an idle one that lacks a single entry is. Thread-safety: none; pure.
#pragma once

#include <map>
#include <string>
#include "raft/host/server.h"

namespace skua::raft {

inline constexpr u64 kBehindNs = 20 * kSecond; // after which `skua status` reports it

class LagWatch {
public:
    // Call it about once a second. Only the groups count of which the map has `store` as a voter.
    void look(const Server& server, const registry::ClusterMap& map, u64 store, Monotonic now);
    u64 secondsBehind(GroupId group) const;
    std::string trouble() const; // Empty: no replica has been behind for kBehindNs.

private:
    struct Lag {
        Index target; // the replica has caught up when it has applied this
        u64 behind_ns = 0;
        bool led = true;
    };
    std::map<GroupId, Lag> groups_;
    Monotonic lookedAt_;
};

} // namespace skua::raft
