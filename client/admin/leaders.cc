#include "client/admin/leaders.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua::admin {

namespace {

constexpr u64 kSettle = 10 * kSecond; // until the registry has heard of a new leader
constexpr u32 kMostMoves = 10'000;

Task<Result<LeaderChange>> moveLeader(Client& client, net::Pool& pool, ServerId from, raft::MoveLeader move) {
    const auto asked = co_await askServer(pool, client.cluster.addressOf(from), move, 5 * kSecond);
    if (!asked) {
        const std::string who = move.to.server.value ? " to " + serverName(client.cluster.map(), move.to.server) : "";
        co_return Error(asked.code(), groupName(move.group) + who + ": " + asked.error().detail);
    }
    const u64 end = client.clock.now().value + kSettle;
    ServerId now = from;
    while ((now == from || now.value == 0) && client.clock.now().value < end) {
        co_await sleepFor(client.clock, 50 * kMillisecond);
        CO_TRY_OK(co_await client.cluster.refresh());
        now = leaderOf(client.cluster.serverHints(), move.group);
    }
    const auto& map = client.cluster.map();
    if (now == from || now.value == 0)
        co_return Error(Code::Unavailable,
                        fmt::format("{}: {} was asked to hand over, but there is no new leader yet; `skua status` shows more",
                                    groupName(move.group), serverName(map, from)));
    if (move.to.server.value != 0 && now != move.to.server)
        co_return Error(Code::Unavailable,
                        fmt::format("{}: {} is the new leader, not {}; run the command again", groupName(move.group),
                                    serverName(map, now), serverName(map, move.to.server)));
    co_return LeaderChange{move.group, serverName(map, from), serverName(map, now)};
}

} // namespace

std::optional<LeaderMove> nextLeaderMove(const registry::ClusterMap& map, const Hints& hints) {
    std::map<u32, u64> leads;
    std::map<u32, ServerId> leader; // by group
    for (const auto& [id, hint] : hints) {
        if (!hint.up) continue;
        leads[id] = hint.leads.size();
        for (GroupId g : hint.leads) leader[g.value] = ServerId{id};
    }
    for (const auto& g : map.groups) {
        if (!g.formatted || g.members.size() < 2 || !g.learners.empty() || !leader.contains(g.id.value)) continue;
        const ServerId from = leader[g.id.value];
        const raft::Member* least = nullptr;
        for (const raft::Member& m : g.members)
            if (leads.contains(m.server.value) && (!least || leads[m.server.value] < leads[least->server.value])) least = &m;
        if (least && leads[least->server.value] + 2 <= leads[from.value]) return LeaderMove{g.id, *least, from};
    }
    return std::nullopt;
}

Task<Result<LeaderChange>> transferLeader(Client& client, net::Pool& pool, std::string group_text, std::string to) {
    CO_TRY(const GroupId group, groupNamed(group_text));
    CO_TRY_OK(co_await client.cluster.refresh());
    const auto& map = client.cluster.map();
    const auto row = std::ranges::find(map.groups, group, &registry::GroupRow::id);
    if (row == map.groups.end())
        co_return Error(Code::Invalid,
                        fmt::format("there is no {}; this cluster has shard:0 to shard:{}", group_text, map.shards - 1));
    raft::MoveLeader move{group, {}};
    if (!to.empty()) {
        CO_TRY(const registry::ServerRow server, serverNamed(map, to));
        const auto member = std::ranges::find(row->members, server.id, &raft::Member::server);
        if (member == row->members.end())
            co_return Error(Code::Invalid, fmt::format("{} cannot lead {}, because it is not a member", server.name, group_text));
        move.to = *member;
    }
    const ServerId leader = leaderOf(client.cluster.serverHints(), group);
    if (leader.value == 0)
        co_return Error(Code::Unavailable, group_text + " has no leader at the moment; `skua status` shows why");
    if (move.to.server == leader) co_return LeaderChange{group, serverName(map, leader), serverName(map, leader)};
    co_return co_await moveLeader(client, pool, leader, move);
}

Task<Result<u32>> balanceLeaders(Client& client, net::Pool& pool, std::function<void(const LeaderChange&)> moved) {
    for (u32 moves = 0; moves < kMostMoves; moves++) {
        CO_TRY_OK(co_await client.cluster.refresh());
        const auto next = nextLeaderMove(client.cluster.map(), client.cluster.serverHints());
        if (!next) co_return moves;
        const raft::MoveLeader move{next->group, next->to};
        CO_TRY(const LeaderChange change, co_await moveLeader(client, pool, next->from, move));
        moved(change);
    }
    co_return Error(Code::Conflict, "the leaders keep moving; perhaps another administrator moves them too");
}

} // namespace skua::admin
