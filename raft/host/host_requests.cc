// Server: the answers to a HostRequest (core/cluster/host_messages.h), which the registry or an administrator sends.
#include "raft/host/server.h"

namespace skua::raft {

namespace {

const char* const kGroupNotHere = "the group is not here";

Error changeMembers(Replica* g, Moment now, const ChangeGroup& change, Effects& out) {
    if (!g || !g->group()) return {Code::Unavailable, kGroupNotHere};
    if (!g->leading()) return Error::notLeader(g->group()->leader().server);
    if (g->group()->members() != change.was) return {Code::Conflict, "group membership has changed meanwhile"};
    return g->step(now, ChangeMembers{change.becomes}, out).refused;
}

Error moveLeader(Replica* g, const Shared& shared, Moment now, const Member& to, Effects& out) {
    if (!g || !g->group()) return {Code::Unavailable, kGroupNotHere};
    const Group& group = *g->group();
    if (!g->leading()) return Error::notLeader(group.leader().server);
    if (to.server == shared.self.server ? shared.low : shared.hosts.low(to.server))
        return {Code::NoSpace, "that server's disk is almost full, so it leads no groups"};
    if (shared.hosts.clockIsOff(to.server))
        return {Code::Busy, "that server's clock is over a minute from most others, so it leads no groups: set the clock first"};
    // The group would stand still until the transfer is given up.
    if (group.declined(to, now.monotonic))
        return {Code::Busy, "that server did not take over when it was last asked; try again in up to a minute"};
    for (const Group::Lag& lag : group.followers())
        if (lag.peer == to && isUnready(group, lag))
            return {Code::Busy, "that server cannot lead now, because it does not respond or is far behind"};
    return g->step(now, Transfer{to}, out).refused;
}

Error recoverGroup(Replica* g, Moment now, bool check, Effects& out) {
    if (g && !g->log().trouble().empty()) return {Code::Unavailable, "its copy does not work: " + g->log().trouble()};
    if (!g || !g->group()) return {Code::Unavailable, kGroupNotHere};
    const Members others = g->group()->members();
    Error refused = g->step(now, Recover{check}, out).refused;
    if (refused.code != Code::Ok || check || !g->group()) return refused;
    for (const auto* list : {&others.voters, &others.learners})
        for (const Member& m : *list)
            if (m != g->group()->self()) g->log().shutOut({m.store}); // at once, not only when it is applied
    return {};
}

GroupStatus statusOf(Replica& g, Moment now) {
    const Applied& applied = g.rows().applied();
    const Group* group = g.group();
    GroupStatus s;
    s.group = g.id();
    s.leading = g.leading();
    s.applied = s.committed = applied.index;
    if (group) {
        s.term = group->term();
        s.last = group->log().last();
        s.committed = group->committed();
    }
    s.age = g.timeOf(now).age;
    s.last_term = group ? group->log().lastTerm() : applied.term;
    s.trouble = g.log().trouble();
    s.voters = static_cast<u32>(group ? group->members().voters.size() : applied.members.size());
    s.shut_out.assign(g.log().shutOut().begin(), g.log().shutOut().end());
    return s;
}

} // namespace

std::vector<GroupStatus> Server::status(Moment now) const {
    std::vector<GroupStatus> all;
    for (const auto& [_, g] : groups_) all.push_back(statusOf(*g, now));
    return all;
}

void Server::hostRequest(Moment now, u64 token, std::string_view body, Effects& out) {
    HostRequest request;
    if (!wire::decode(body, request)) return out.answerHost(token, {Code::Invalid, "the host request does not decode"});
    if (std::holds_alternative<HostStatus>(request)) {
        HostStatus::Reply status;
        status.groups = this->status(now);
        status.self = {shared_.self.server, shared_.options.store};
        status.name = shared_.options.name;
        status.low = shared_.low;
        const Admission::Counters& counters = admission().counters();
        status.requests = {counters.admitted, counters.refused, counters.joined, admission().queued()};
        out.host_replies.push_back({token, wire::encode(status)});
    } else if (std::holds_alternative<HostTroubles>(request)) {
        out.host_replies.push_back({token, wire::encode(HostTroubles::Reply{troubles()})});
    } else if (auto* format = std::get_if<Format>(&request)) {
        if (Replica* g = replicaOf(format->group)) g->format(now, token, std::move(*format), out);
        else out.answerHost(token, {Code::Invalid, "no group of this host"});
    } else if (const auto* change = std::get_if<ChangeGroup>(&request)) {
        out.answerHost(token, changeMembers(find(change->group), now, *change, out));
    } else if (const auto* move = std::get_if<MoveLeader>(&request)) {
        out.answerHost(token, moveLeader(find(move->group), shared_, now, move->to, out));
    } else if (const auto* recover = std::get_if<RecoverGroup>(&request)) {
        out.answerHost(token, recover->damaged ? mendLog(recover->check, out)
                                               : recoverGroup(find(recover->group), now, recover->check, out));
    }
}

Error Server::mendLog(bool check, Effects& out) const {
    if (!damaged_) return {Code::Invalid, "the log of this server is not damaged; run the command without --damaged"};
    for (const auto& [_, g] : groups_)
        if (g->log().voters() > 1)
            return {Code::NotPermitted, "groups of this server have other members; use the copy of one of those"};
    out.mend_log = !check;
    return {};
}

} // namespace skua::raft
