// Which member should lead a group when this host should not, because its disk has little room or its clock is wrong. Pure.
//
// Every frame says whether its sender has room. Followers hear only leaders, so of a leader that has died nothing is known after
// a while; then a host with little room may stand, too, rather than nobody.
#pragma once

#include "raft/consensus/group.h"
#include "raft/host/other_hosts.h"

namespace skua::raft {

inline constexpr u64 kHandOverLag = 1000; // entries that a new leader may still have to get

// The voter with most of the log that has room and the right time, as far as the leader `group` knows; store 0: there is none.
Member successor(const Group& group, const OtherHosts& hosts, Monotonic now);
// Most voters have little room (`low`: we have), so whatever is added would soon be durable nowhere.
bool mostAreLow(const Group& group, const OtherHosts& hosts, bool low);

} // namespace skua::raft
