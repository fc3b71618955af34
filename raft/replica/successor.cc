#include "raft/replica/successor.h"

#include <map>
#include <set>

namespace skua::raft {

Member successor(const Group& group, const OtherHosts& hosts, Monotonic now) {
    std::map<Member, Index, MemberLess> durable;
    std::set<Member, MemberLess> unready; // their process is there, but their copy of this group is down or far behind
    const Index last = group.log().last();
    for (const Group::Lag& lag : group.followers()) {
        durable[lag.peer] = lag.durable;
        if (!lag.ready || lag.durable.value + kHandOverLag < last.value) unready.insert(lag.peer);
    }
    Member found;
    for (const Member& m : group.members().voters) {
        if (m == group.self() || !hosts.mayLead(m.server, now) || unready.contains(m)) continue;
        if (found.store == 0 || durable[m] > durable[found]) found = m;
    }
    return found;
}

bool mostAreLow(const Group& group, const OtherHosts& hosts, bool low) {
    const auto& voters = group.members().voters;
    std::size_t few = 0;
    for (const Member& m : voters) few += m == group.self() ? low : hosts.low(m.server);
    return 2 * (voters.size() - few) <= voters.size();
}

} // namespace skua::raft
