#include "registry/moves.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua::registry {

namespace {

using Why = Move::Why;
constexpr u32 kLeastToSpread = 3;     // replicas; with fewer, a group would stop when the new server fails
constexpr std::size_t kFullGroup = 7; // voters; a move needs one more for a moment

u64 longTime(const Moves& all) { return 3 * all.dead_after_ns; }
bool isLost(const Moves& all, ServerId id) { return all.host(id).silent_ns > longTime(all); }
bool votesIn(const GroupRow& group, ServerId id) { return hasServer(group.members, id); }
bool hasStore(const Host& host, const raft::Member& m) { return m.store == 0 || m.store == host.row.store; }
u32 copiesOn(const Moves& all, ServerId id) { return all.copies.contains(id) ? all.copies.at(id) : 0; }

// A member came back empty, or an administrator has named its successor. That change goes first, unless it cannot finish.
bool isBeingMended(const Moves& all, const GroupRow& group) {
    return std::ranges::any_of(group.members, [&](const raft::Member& m) {
        const Host& host = all.host(m.server);
        if (host.row.replaced_by.value != 0) return !isLost(all, host.row.replaced_by);
        return !hasStore(host, m) && !isLost(all, m.server);
    });
}

u32 risksBetween(const ServerRow& a, const ServerRow& b) { return u32{a.domain == b.domain} + u32{machineOf(a) == machineOf(b)}; }

// How often the server shares a failure domain or a machine with the voters that stay.
u32 sharedRisks(const Moves& all, const GroupRow& group, const raft::Member& from, const ServerRow& server) {
    u32 shared = 0;
    for (const raft::Member& m : group.members)
        if (m != from) shared += risksBetween(all.host(m.server).row, server);
    return shared;
}

// A new server is left alone at first: it may be unreliable, or an administrator may have plans for it.
std::optional<raft::Member> targetFor(const Moves& all, const GroupRow& group, const raft::Member& from, Why why) {
    if (group.members.size() >= kFullGroup) return std::nullopt;
    const u64 steady = why == Why::kLeaving ? 0 : why == Why::kLost ? all.dead_after_ns : longTime(all);
    std::optional<raft::Member> best;
    std::pair<u32, u32> least;
    for (const auto& [id, host] : all.hosts) {
        if (host.row.role != roleOf(group.id) || !host.takes || host.steady_ns <= steady || votesIn(group, id)) continue;
        if (why == Why::kSpread && copiesOn(all, id) + 2 > copiesOn(all, from.server)) continue;
        const std::pair cost{sharedRisks(all, group, from, host.row), copiesOn(all, id)};
        if (why != Why::kLeaving && cost.first > sharedRisks(all, group, from, all.host(from.server).row)) continue;
        if (best && least <= cost) continue;
        best = raft::Member{id, host.row.store};
        least = cost;
    }
    return best;
}

Move surplusOf(const Moves& all, const GroupRow& group) {
    const raft::Member from = std::ranges::max(group.members, {}, [&](const raft::Member& m) {
        const Host& host = all.host(m.server);
        return std::tuple(host.silent_ns > kGoneNs, host.leaving, sharedRisks(all, group, m, host.row), copiesOn(all, m.server));
    });
    return {Why::kSurplus, group.id, from, from == group.members.front() ? group.members.back() : group.members.front()};
}

// All groups of the role have a leader and their voters, which have run for this long, and none changes its members.
bool isCalm(const Moves& all, ServerRole role, u64 for_ns) {
    for (const auto& [id, group] : all.groups) {
        if (roleOf(id) != role) continue;
        if (!all.leaders.contains(id) || group.members.size() != all.replicas || !group.learners.empty()) return false;
        for (const raft::Member& m : group.members) {
            const Host& host = all.host(m.server);
            if (host.steady_ns <= for_ns || host.leaving || host.row.replaced_by.value != 0 || !hasStore(host, m)) return false;
        }
    }
    return true;
}

} // namespace

ServerRole roleOf(GroupId group) {
    if (group == kRegistryGroup) return ServerRole::kRegistry;
    return group == kCoordinatorGroup ? ServerRole::kCoordinator : ServerRole::kShard;
}

std::vector<raft::Member> chooseMembers(const std::vector<ServerRow>& servers, u32 replicas, std::size_t first,
                                        std::map<ServerId, u32>& copies) {
    std::vector<const ServerRow*> left, chosen;
    for (std::size_t i = 0; i < servers.size(); i++) left.push_back(&servers[(first + i) % servers.size()]);
    const auto cost = [&](const ServerRow* server) {
        u32 shared = 0;
        for (const ServerRow* other : chosen) shared += risksBetween(*other, *server);
        return std::pair(shared, copies[server->id]);
    };
    std::vector<raft::Member> members;
    while (!left.empty() && members.size() < replicas) {
        const auto best = std::ranges::min_element(left, {}, cost);
        members.push_back({(*best)->id, (*best)->store});
        copies[(*best)->id]++;
        chosen.push_back(*best);
        left.erase(best);
    }
    return members;
}

const Host& Moves::host(ServerId id) const {
    static const Host unknown{{}, ~u64{0}};
    const auto at = hosts.find(id);
    return at == hosts.end() ? unknown : at->second;
}

std::optional<Move> Moves::next() const {
    const bool spreads = replicas >= kLeastToSpread && isCalm(*this, ServerRole::kShard, dead_after_ns);
    std::optional<Move> best;
    // The fullest server gives first. A follower moves rather than a leader, because clients do not notice that.
    const auto rank = [&](const Move& m) {
        return std::tuple(m.why, ~copiesOn(*this, m.from.server), leaders.at(m.group) == m.from.server);
    };
    const auto better = [&](const Move& m) { return (!best || rank(m) < rank(*best)) && safe(m, kJustHeardNs); };
    for (const auto& [id, group] : groups) {
        if (!group.formatted || !leaders.contains(id) || group.members.size() < replicas || isBeingMended(*this, group)) continue;
        if (group.members.size() > replicas) {
            if (const Move move = surplusOf(*this, group); better(move)) best = move;
            continue;
        }
        for (const raft::Member& from : group.members) {
            const Why why = isLost(*this, from.server) ? Why::kLost : host(from.server).leaving ? Why::kLeaving : Why::kSpread;
            // Processes that start would not find a leader whose address is not in their configuration.
            if (id == kRegistryGroup && why != Why::kLeaving) continue;
            if ((why == Why::kSpread && !spreads) || !better({why, id, from, {}})) continue;
            if (const auto to = targetFor(*this, group, from, why)) best = Move{why, id, from, *to};
        }
    }
    return best;
}

// A running voter leaves only if all others run. A silent one leaves if the others that run are a majority.
bool Moves::safe(const Move& move, u64 within_ns) const {
    const std::vector<raft::Member>& voters = groups.at(move.group).members;
    const auto runs = [&](const raft::Member& m) { return host(m.server).silent_ns <= within_ns && hasStore(host(m.server), m); };
    std::size_t others = 0;
    for (const raft::Member& m : voters) others += m != move.from && runs(m);
    return runs(move.from) ? others + 1 == voters.size() : others > voters.size() / 2;
}

const char* Moves::obstacle(const Move& move) const {
    const GroupRow& group = groups.at(move.group);
    if (group.members.size() < replicas || isBeingMended(*this, group)) return "another change of the members goes first";
    if (!safe(move, kGoneNs)) return "other members are silent";
    if (votesIn(group, move.to.server)) return group.members.size() > replicas ? nullptr : "the group needs all its voters";
    const auto lost = [&](const auto& one) { return isLost(*this, one.first) && host(one.first).row.role == ServerRole::kShard; };
    if (move.why == Why::kSpread && std::ranges::any_of(copies, lost)) return "the groups of a lost server go first";
    const Host& to = host(move.to.server);
    if (!to.takes || to.silent_ns > kGoneNs || !hasStore(to, move.to)) return "the new server cannot take the group";
    if (move.why == Why::kLost && host(move.from.server).steady_ns > 0) return "the old server is back";
    return nullptr;
}

std::string Moves::reason(const Move& move) const {
    const Host& from = host(move.from.server);
    switch (move.why) {
        case Why::kLost: return fmt::format("{} has been silent for {} s", from.row.name, from.silent_ns / kSecond);
        case Why::kSurplus: return "the group has a voter too many";
        case Why::kLeaving: return fmt::format("an administrator replaces {}", from.row.name);
        case Why::kSpread: break;
    }
    return fmt::format("{} has {} groups, and {} has {}", from.row.name, copiesOn(*this, move.from.server),
                       host(move.to.server).row.name, copiesOn(*this, move.to.server));
}

bool Moves::canSeparate(ServerId id, ServerId with, bool listens) const {
    if (id == with || host(id).row.replaced_by.value != 0 || host(with).row.replaced_by.value != 0) return false;
    bool shared = false;
    for (const auto& [_, group] : groups) {
        if (!votesIn(group, id) || !votesIn(group, with)) continue;
        shared = true;
        const auto outside = [&](const auto& one) {
            return one.second.row.role == roleOf(group.id) && !votesIn(group, one.first);
        };
        if (listens && std::ranges::any_of(hosts, outside)) continue;
        const raft::Member from = *std::ranges::find(group.members, id, &raft::Member::server);
        if (group.members.size() <= replicas && !targetFor(*this, group, from, Why::kLeaving)) return false;
    }
    return shared;
}

// The leaders of calm groups have reported their members, so the server is in no group that the map does not show yet.
std::optional<ReplaceServer> Moves::toForget() const {
    for (const auto& [id, one] : hosts) {
        if (one.silent_ns <= kForgetNs || copies.contains(id) || one.leaving || one.row.replaced_by.value != 0) continue;
        if (!isCalm(*this, one.row.role, kForgetNs)) continue;
        for (const auto& [group, leader] : leaders)
            if (roleOf(group) == one.row.role) return ReplaceServer{id, leader};
    }
    return std::nullopt;
}

} // namespace skua::registry
