// admin transfer-leader and balance-leaders. Only servers of the cluster may say who leads: who has its key is one.
#include <fmt/format.h>
#include <algorithm>
#include "client/cli/admin/admin.h"
#include "client/cli/all.h"
#include "raft/messages.h"

namespace skua::cli {

namespace {

constexpr u64 kSettle = 10 * kSecond; // until the registry has heard of a new leader
constexpr u32 kMostMoves = 10'000;

struct Move {
    std::string group, to;
};

std::string nameOf(const registry::ClusterMap& map, ServerId id) {
    for (const auto& s : map.servers)
        if (s.id == id) return s.name;
    return "server " + std::to_string(id.value);
}

// Who says it leads the group; 0: nobody.
ServerId leaderOf(client::Cluster& cluster, GroupId group) {
    for (const auto& [id, hint] : cluster.serverHints())
        if (hint.up && std::find(hint.leads.begin(), hint.leads.end(), group) != hint.leads.end()) return ServerId{id};
    return {};
}

// Done: another server leads, and the registry knows; what it was and is, is printed.
Task<Result<>> moveLeader(Client& client, net::Pool& pool, ServerId from, raft::MoveLeader move) {
    net::Message message;
    message.kind = net::Kind::kHost;
    message.body = wire::encode(raft::HostRequest{move});
    const net::Address to = client.cluster.addressOf(from);
    auto asked = co_await pool.call(to, std::move(message), 5 * kSecond);
    if (!asked) {
        const std::string who = move.to.server.value ? " to " + nameOf(client.cluster.map(), move.to.server) : "";
        co_return Error(asked.code(), groupName(move.group) + who + ": " + asked.error().detail);
    }
    const u64 end = client.clock.now().value + kSettle;
    ServerId now = from;
    while ((now == from || now.value == 0) && client.clock.now().value < end) {
        Sleep nap(client.clock, 50 * kMillisecond);
        co_await nap;
        CO_TRY_OK(co_await client.cluster.refresh());
        now = leaderOf(client.cluster, move.group);
    }
    const auto& map = client.cluster.map();
    if (now == from || now.value == 0)
        co_return Error(Code::Unavailable,
                        fmt::format("{}: {} was asked to hand over, but there is no new leader yet; `skua status` shows more",
                                    groupName(move.group), nameOf(map, from)));
    if (move.to.server.value != 0 && now != move.to.server)
        co_return Error(Code::Unavailable, fmt::format("{}: {} is the new leader, not {}; run the command again",
                                                       groupName(move.group), nameOf(map, now), nameOf(map, move.to.server)));
    print(groupName(move.group) + ": " + nameOf(map, from) + " -> " + nameOf(map, now) + "\n");
    co_return Ok{};
}

Task<Result<>> transfer(Client& client, net::Pool& pool, Move o, GroupId group) {
    CO_TRY_OK(co_await client.cluster.refresh());
    const auto& map = client.cluster.map();
    if (std::none_of(map.groups.begin(), map.groups.end(), [&](const auto& g) { return g.id == group; }))
        co_return Error(Code::Invalid,
                        fmt::format("there is no {}; this cluster has shard:0 to shard:{}", o.group, map.shards - 1));
    raft::MoveLeader move{group, {}};
    if (!o.to.empty()) {
        CO_TRY(const registry::ServerRow row, serverNamed(map, o.to));
        bool member = false;
        for (const auto& g : map.groups)
            for (const raft::Member& m : g.members)
                if (g.id == group && m.server == row.id) move.to = m, member = true;
        if (!member)
            co_return Error(Code::Invalid, fmt::format("{} cannot lead {}, because it is not a member", row.name, o.group));
    }
    const ServerId leader = leaderOf(client.cluster, group);
    if (leader.value == 0) co_return Error(Code::Unavailable, o.group + " has no leader at the moment; `skua status` shows why");
    if (move.to.server == leader) {
        print(o.group + ": " + nameOf(map, leader) + " is already the leader\n");
        co_return Ok{};
    }
    co_return co_await moveLeader(client, pool, leader, move);
}

Task<Result<>> balance(Client& client, net::Pool& pool) {
    for (u32 moves = 0; moves < kMostMoves; moves++) {
        CO_TRY_OK(co_await client.cluster.refresh());
        const auto next = nextLeaderMove(client.cluster.map(), client.cluster.serverHints());
        if (!next) {
            if (moves == 0) print("the leaders are already spread evenly\n");
            co_return Ok{};
        }
        const raft::MoveLeader move{next->group, next->to};
        CO_TRY_OK(co_await moveLeader(client, pool, next->from, move));
    }
    co_return Error(Code::Conflict, "the leaders keep moving; perhaps another administrator moves them too");
}

} // namespace

Result<GroupId> groupNamed(const std::string& text) {
    if (text == "registry") return kRegistryGroup;
    if (text == "cdc") return kCoordinatorGroup;
    const std::string digits = text.starts_with("shard:") ? text.substr(6) : std::string();
    if (digits.empty() || digits.size() > 4 || digits.find_first_not_of("0123456789") != digits.npos)
        return Error(Code::Invalid, "--group " + text + ": write registry, cdc or shard:NUMBER");
    return groupOf(ShardId{static_cast<u16>(std::stoul(digits))});
}

std::string groupName(GroupId group) {
    if (group == kRegistryGroup) return "registry";
    if (group == kCoordinatorGroup) return "cdc";
    return "shard:" + std::to_string(numberOf(group));
}

std::size_t votersThere(const registry::ClusterMap& map, const registry::GroupRow& group,
                        const std::map<u32, registry::ServerHint>& hints) {
    return static_cast<std::size_t>(std::count_if(group.members.begin(), group.members.end(), [&](const raft::Member& m) {
        const auto server = std::find_if(map.servers.begin(), map.servers.end(), [&](const auto& s) { return s.id == m.server; });
        const auto hint = hints.find(m.server.value);
        return server != map.servers.end() && (server->store == m.store || m.store == 0) && hint != hints.end() &&
               hint->second.up;
    }));
}

std::optional<LeaderMove> nextLeaderMove(const registry::ClusterMap& map, const std::map<u32, registry::ServerHint>& hints) {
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

void addAdminLeaders(Commands& all) {
    auto o = std::make_shared<Move>();
    Flags& f = all.add("admin transfer-leader", "Makes another member the leader of a metadata group",
                       "skua admin transfer-leader --group shard:0 --to shard-2", [&all, o] {
                           auto group = groupNamed(o->group);
                           if (!group) return usage(group.error().detail);
                           return withProcess(all.settings, [&](client::Process& process) {
                               return withClusterKey(
                                   process, [&](Client& client, net::Pool& pool) { return transfer(client, pool, *o, *group); });
                           });
                       });
    f.option("--group", o->group, "registry, cdc or shard:NUMBER");
    f.require("--group");
    f.option("--to", o->to, "Name or id of a server (default: the member with the longest log)");
    all.add("admin balance-leaders",
            "Spreads the leaders evenly over the servers now; the cluster also does this slowly by itself",
            "skua admin balance-leaders", [&all] {
                return withProcess(all.settings, [&](client::Process& process) {
                    return withClusterKey(process, [](Client& client, net::Pool& pool) { return balance(client, pool); });
                });
            });
}

} // namespace skua::cli
