// Summaries: what the leaders of the shards and of the coordinator have said of their groups with their last heartbeat. It is the
// memory of the registry's leader. Pure.
//
// Through it, block servers and clients learn in one request what they would otherwise ask every shard.
#pragma once

#include <vector>
#include "core/cluster/registry_messages.h"

namespace skua::registry {

class Summaries {
public:
    void hear(const raft::GroupSummary& summary, Age now);
    // Null: no leader of the group has been heard lately.
    const raft::GroupSummary* of(GroupId group, Age now) const;
    // A shard that has not been heard may have work, so it is listed.
    Work work(u16 shards, Age now) const;
    // By shard, as last heard. Empty: some shard has never been heard.
    std::vector<u64> inodes(u16 shards) const;

private:
    struct Heard {
        raft::GroupSummary summary;
        Age at; // 0: never
    };
    std::vector<Heard> shards_; // by number
    Heard coordinator_;
};

} // namespace skua::registry
