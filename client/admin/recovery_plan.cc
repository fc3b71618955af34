// admin recover-group --all: every group that has lost its majority, the registry first, since only it knows the others.
//
//   look ──► plan, shown ──► asked ──► one group after the other; one that fails does not keep the next from its turn
//
// Run again it does what is left: a group that goes on, or has a majority, is in no plan.
#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <iostream>
#include "client/admin/recovery.h"
#include "core/base/config.h"

namespace skua::cli {

namespace {

bool serves(const raft::GroupStatus& s) { return s.trouble.empty(); }

std::string joined(const std::vector<std::string>& names) {
    std::string text;
    for (std::size_t i = 0; i < names.size(); i++) text += (i == 0 ? "" : i + 1 == names.size() ? " and " : ", ") + names[i];
    return text;
}

// "registry and shard:0 to shard:5 (7 groups)". In their order.
std::string groupsText(const std::vector<GroupId>& groups) {
    std::vector<std::string> runs;
    for (std::size_t from = 0, to = 0; from < groups.size(); from = to) {
        for (to = from + 1; to < groups.size() && groups[to].value == groups[to - 1].value + 1;) to++;
        if (to - from > 2) runs.push_back(fmt::format("{} to {}", groupName(groups[from]), groupName(groups[to - 1])));
        else
            for (std::size_t i = from; i < to; i++) runs.push_back(groupName(groups[i]));
    }
    return joined(runs) + (groups.size() > 2 ? fmt::format(" ({} groups)", groups.size()) : "");
}

Task<std::map<ServerId, raft::HostStatus::Reply>> askHosts(net::Pool& pool, registry::ClusterMap map) {
    std::set<ServerId> members;
    for (const auto& g : map.groups)
        for (const raft::Member& m : g.members) members.insert(m.server);
    std::map<ServerId, raft::HostStatus::Reply> hosts;
    for (const auto& s : map.servers) {
        if (!members.contains(s.id)) continue;
        auto reply = co_await hostStatusOf(pool, s.address);
        if (reply && reply->name == s.name) hosts[s.id] = std::move(*reply);
    }
    co_return hosts;
}

bool agreed(bool yes) {
    if (yes) return true;
    if (!isatty(0)) {
        std::fputs("skua: nothing was changed; use --yes to do this without a question\n", stderr);
        return false;
    }
    print(
        "Changes that only the other members had are lost, and their copies are locked out. If their servers can still be "
        "started, "
        "start them instead. Continue? [yes/no] ");
    std::fflush(stdout);
    std::string answer;
    if (std::getline(std::cin, answer) && (answer == "yes" || answer == "y")) return true;
    std::fputs("skua: nothing was changed\n", stderr);
    return false;
}

struct Lost {
    bool lost = false;
    std::string keep; // of those that were named, the one that is a member of it
};
// Whether the registry has a majority, as its members at these addresses say.
Task<Lost> lookAtRegistry(net::Pool& pool, std::vector<std::string> addresses, std::vector<std::string> keep) {
    u64 there = 0, voters = 0;
    Lost found;
    for (const std::string& text : addresses) {
        const net::Address address{text};
        const auto reply = co_await hostStatusOf(pool, address);
        if (!reply) continue;
        for (const auto& g : reply->groups) {
            if (g.group != kRegistryGroup || !serves(g)) continue;
            there++;
            voters = std::max<u64>(voters, g.voters);
            if (std::ranges::count(keep, reply->name)) found.keep = reply->name;
            if (g.leading && g.voters == 1) co_return Lost{};
        }
    }
    found.lost = 2 * there <= voters || voters == 0;
    co_return found;
}

struct Outcome {
    std::vector<GroupId> done, failed;
    std::set<u64> left_behind;
};

int summary(client::Process& process, const Outcome& outcome) {
    if (!outcome.done.empty()) print(groupsText(outcome.done) + (outcome.done.size() == 1 ? " continues\n" : " continue\n"));
    (void)process.run(process.client().cluster.refresh());
    for (const auto& s : process.client().cluster.map().servers)
        if (outcome.left_behind.contains(s.store))
            print("next, when its process has ended: skua admin replace-server " + s.name + "\n");
    if (outcome.failed.empty()) return kFine;
    return fail(groupsText(outcome.failed) + (outcome.failed.size() == 1 ? " was" : " were") +
                " not recovered; see the reason above, then run this command again");
}

int recoverByPlan(client::Process& process, const net::Credentials& credentials, net::Pool& pool,
                  const std::vector<std::string>& keep, bool yes, Outcome& outcome) {
    if (auto fresh = process.run(process.client().cluster.refresh()); !fresh) return fail(fresh.error());
    const registry::ClusterMap map = process.client().cluster.map();
    for (const std::string& name : keep)
        if (auto known = serverNamed(map, name); !known) return usage(known.error().detail);
    const auto plan = planRecovery(map, process.run(askHosts(pool, map)), keep);
    if (plan.empty() && outcome.done.empty()) {
        print("nothing to do: no group has lost its majority\n");
        return kFine;
    }
    if (!plan.empty()) {
        print(planText(plan));
        if (!agreed(yes)) return kFailed;
    }
    for (const PlannedRecovery& one : plan) {
        const std::string name = groupName(one.group);
        int code = kFailed;
        if (!one.refused.empty()) (void)fail(name + ": " + one.refused);
        else code = recoverByMap(process, credentials, pool, {name, one.keep, false, &outcome.left_behind}, one.group);
        (code == kFine ? outcome.done : outcome.failed).push_back(one.group);
    }
    return summary(process, outcome);
}

} // namespace

std::vector<PlannedRecovery> planRecovery(const registry::ClusterMap& map,
                                          const std::map<ServerId, raft::HostStatus::Reply>& hosts,
                                          const std::vector<std::string>& keep) {
    std::vector<PlannedRecovery> plan;
    for (const auto& row : map.groups) {
        if (row.id == kRegistryGroup) continue; // it goes on, or nobody could have said what is here
        PlannedRecovery one{row.id, {}, {}, {}};
        std::pair<Term, Index> most;
        for (const raft::Member& m : row.members) {
            const auto server = std::ranges::find(map.servers, m.server, &registry::ServerRow::id);
            const std::string name = server == map.servers.end() ? "server " + std::to_string(m.server.value) : server->name;
            const raft::GroupStatus* status = nullptr;
            if (const auto host = hosts.find(m.server); host != hosts.end())
                for (const auto& g : host->second.groups)
                    if (g.group == row.id && serves(g)) status = &g;
            if (!status) {
                one.gone.push_back(name);
                continue;
            }
            if (std::ranges::count(keep, name) == 0 || std::pair(status->last_term, status->last) < most) continue;
            most = {status->last_term, status->last};
            one.keep = name;
        }
        if (2 * one.gone.size() < row.members.size()) continue;
        std::ranges::sort(one.gone);
        if (one.keep.empty()) one.refused = "none of the servers named with --keep has a working copy";
        plan.push_back(std::move(one));
    }
    return plan;
}

std::string planText(const std::vector<PlannedRecovery>& plan) {
    std::vector<std::pair<const PlannedRecovery*, std::vector<GroupId>>> sets;
    for (const PlannedRecovery& one : plan) {
        const auto same = std::ranges::find_if(sets, [&](const auto& set) {
            return set.first->keep == one.keep && set.first->gone == one.gone && kindOf(set.first->group) == kindOf(one.group);
        });
        if (same == sets.end()) sets.push_back({&one, {one.group}});
        else same->second.push_back(one.group);
    }
    std::string text;
    for (const auto& [one, groups] : sets) {
        const std::string gone = joined(one->gone) + (one->gone.size() == 1 ? " does not work" : " do not work");
        if (one->keep.empty()) text += fmt::format("{}: {}; {}\n", groupsText(groups), gone, one->refused);
        else
            text += fmt::format("{}: {}; will continue with the copy of {}\n", groupsText(groups),
                                one->gone.empty() ? "it has no majority" : gone, one->keep);
    }
    return text;
}

int recoverAll(const Commands& all, const std::vector<std::string>& keep, bool yes) {
    if (keep.empty())
        return usage("name the servers that are left with --keep A,B,C: at least one registry, coordinator and shard server");
    auto config = Config::find(all.settings.config);
    if (!config) return fail(config.error());
    auto keys = net::Keys::load(config->path("cluster_key"));
    if (!keys) return fail("this needs the cluster's key: " + keys.error().message());
    if (auto same = config->checkCluster("cluster_key", keys->cluster()); !same) return fail(same.error().detail);
    auto addresses = config->registry();
    if (!addresses) return fail(addresses.error());
    auto ring = Ring::makeOrExit();
    const auto credentials = net::Credentials::server(*keys, "skua admin");
    Outcome outcome;
    {
        net::Pool pool(*ring, credentials);
        const Lost registry = runBlocking(*ring, lookAtRegistry(pool, *addresses, keep));
        int code = kFine;
        if (registry.lost && registry.keep.empty())
            code = fail("the registry lost its majority, and none of the servers named with --keep has a working copy");
        else if (registry.lost) {
            print("registry: most of its members do not work; will continue with the copy of " + registry.keep +
                  ". The other groups come next\n");
            code = agreed(yes) ? recoverRegistry(all, *ring, credentials, pool,
                                                 {"registry", registry.keep, false, &outcome.left_behind}, *addresses)
                               : kFailed;
            if (code == kFine) outcome.done.push_back(kRegistryGroup);
        }
        (void)runBlocking(*ring, pool.stop());
        if (code != kFine) return code;
    }
    return withProcess(all.settings, [&](client::Process& process) {
        net::Pool pool(process.ring(), credentials);
        const int code = recoverByPlan(process, credentials, pool, keep, yes, outcome);
        (void)process.run(pool.stop());
        return code;
    });
}

} // namespace skua::cli
