// Which member should lead a group when this host should not, because its disk has little room or its clock is wrong. Pure.
//
// Every frame says whether its sender has room. Followers hear only leaders, so of a leader that has died nothing is known after
// a while; then a host with little room may stand, too, rather than nobody.
#pragma once

#include "raft/consensus/group.h"
#include "raft/shared/other_hosts.h"

namespace skua::raft {

// Its process is there, but its copy of the group is down or far behind.
bool isUnready(const Group& group, const Group::Lag& follower);

class Succession {
public:
    // What the group has to be told now, if anything. `unfit`: this host should not lead.
    std::optional<Input> next(const Group& group, const OtherHosts& hosts, bool unfit, Monotonic now);

private:
    bool mayLead_ = true; // as the group was told
    Monotonic handedAt_;  // the group was told to hand over
};

// Most voters have little room (`low`: we have), so whatever is added would soon be durable nowhere.
bool mostAreLow(const Group& group, const OtherHosts& hosts, bool low);

} // namespace skua::raft
