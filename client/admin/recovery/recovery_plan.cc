// Finds the groups that have lost their majority. A group that continues, or has a majority, is in no plan.
#include "client/admin/recovery/recovery.h"

#include <fmt/format.h>
#include <algorithm>
#include <set>

namespace skua::admin {

namespace {

bool serves(const raft::GroupStatus& s) { return s.trouble.empty(); }

std::string joined(const std::vector<std::string>& names) {
    std::string text;
    for (std::size_t i = 0; i < names.size(); i++) text += (i == 0 ? "" : i + 1 == names.size() ? " and " : ", ") + names[i];
    return text;
}

} // namespace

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

Task<std::map<ServerId, raft::HostStatus::Reply>> askMembers(net::Pool& pool, registry::ClusterMap map) {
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

Task<RegistryState> lookAtRegistry(net::Pool& pool, std::vector<std::string> addresses, std::vector<std::string> keep) {
    u64 there = 0, voters = 0;
    RegistryState found;
    for (const std::string& text : addresses) {
        const net::Address address{text};
        const auto reply = co_await hostStatusOf(pool, address);
        if (!reply) continue;
        for (const auto& g : reply->groups) {
            if (g.group != kRegistryGroup || !serves(g)) continue;
            there++;
            voters = std::max<u64>(voters, g.voters);
            if (std::ranges::count(keep, reply->name)) found.keep = reply->name;
            if (g.leading && g.voters == 1) co_return RegistryState{};
        }
    }
    found.lost = 2 * there <= voters || voters == 0;
    co_return found;
}

std::vector<PlannedRecovery> planRecovery(const registry::ClusterMap& map,
                                          const std::map<ServerId, raft::HostStatus::Reply>& hosts,
                                          const std::vector<std::string>& keep) {
    std::vector<PlannedRecovery> plan;
    for (const auto& row : map.groups) {
        if (row.id == kRegistryGroup) continue; // it goes on, or nobody could have said what is here
        PlannedRecovery one{row.id, {}, {}, {}};
        std::pair<Term, Index> most;
        for (const raft::Member& m : row.members) {
            const std::string name = serverName(map, m.server);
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
        const std::string outcome = one->keep.empty() ? one->refused : "will continue with the copy of " + one->keep;
        text += fmt::format("{}: {}; {}\n", groupsText(groups), gone, outcome);
    }
    return text;
}

} // namespace skua::admin
