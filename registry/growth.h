// Growth: how the registry's leader brings added shards into use, and steers new directories to them. Pure.
//
//   AddShards ─► their groups are made (lead.cc), but the map does not show them
//             ─► all have a leader and the cluster's level: OpenShards puts them into the map
//             ─► every shard is told the new number, so that it accepts names that lead there
//             ─► the coordinator is told last, and makes directories there
//
// The last two steps follow from what the groups report (summaries.h), not from memory. So a new leader continues, and a group
// that has lost the number, by a recovery or a restore, is told again.
#pragma once

#include <map>
#include "raft/state_machine.h"
#include "registry/schema.h"
#include "registry/summaries.h"

namespace skua::registry {

// How many shards have a group, or are to get one.
u16 wantedShards(const store::Reader& rows, const Meta& meta);

class Growth {
public:
    // `last_token` is shared with the leader's other calls.
    void lead(const store::Reader& rows, const Meta& meta, const Summaries& summaries, raft::Time now, raft::Leader& leader,
              u64& last_token);
    void heard(u64 token, Age now);

private:
    struct Call {
        u64 token = 0; // 0: not under way
        Age again;     // by then, the group's summary shows the outcome
    };
    void tell(GroupId group, std::string body, Age now, raft::Leader& leader, u64& last_token);

    std::map<GroupId, Call> calls_;
    Age lookedAt_;
};

} // namespace skua::registry
