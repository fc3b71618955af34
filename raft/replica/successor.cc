#include "raft/replica/successor.h"

#include <map>
#include <set>

namespace skua::raft {

namespace {
constexpr u64 kHandOverLag = 1000;            // entries that a new leader may still have to get
constexpr u64 kHandOverAgainNs = 1 * kSecond; // after a transfer that did not work

// The voter with most of the log that has room and the right time, as far as the leader `group` knows; store 0: there is none.
Member successor(const Group& group, const OtherHosts& hosts, Monotonic now) {
    std::map<Member, Index, MemberLess> durable;
    std::set<Member, MemberLess> unready;
    for (const Group::Lag& lag : group.followers()) {
        durable[lag.peer] = lag.durable;
        if (isUnready(group, lag)) unready.insert(lag.peer);
    }
    Member found;
    for (const Member& m : group.members().voters) {
        if (m == group.self() || !hosts.mayLead(m.server, now) || unready.contains(m)) continue;
        if (found.store == 0 || durable[m] > durable[found]) found = m;
    }
    return found;
}
} // namespace

bool isUnready(const Group& group, const Group::Lag& follower) {
    return !follower.ready || follower.durable.value + kHandOverLag < group.log().last().value;
}

std::optional<Input> Succession::next(const Group& group, const OtherHosts& hosts, bool unfit, Monotonic now) {
    const Member to = unfit ? successor(group, hosts, now) : Member{};
    const bool may = to.store == 0;
    if (group.leads() && !may) {
        if (now.value < handedAt_.value + kHandOverAgainNs || group.transferring()) return std::nullopt;
        handedAt_ = now;
        return Transfer{to};
    }
    if (std::exchange(mayLead_, may) == may) return std::nullopt;
    return MayLead{may};
}

bool mostAreLow(const Group& group, const OtherHosts& hosts, bool low) {
    const auto& voters = group.members().voters;
    std::size_t few = 0;
    for (const Member& m : voters) few += m == group.self() ? low : hosts.low(m.server);
    return 2 * (voters.size() - few) <= voters.size();
}

} // namespace skua::raft
