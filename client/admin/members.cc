#include "client/admin/members.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua::admin {

namespace {

bool inAGroup(const registry::ClusterMap& map, ServerId id, u64 store) {
    for (const auto& g : map.groups) {
        if (std::ranges::count(g.learners, id, &raft::Member::server) > 0) return true;
        for (const raft::Member& m : g.members)
            if (m.server == id && (store == 0 || m.store == store)) return true;
    }
    return false;
}

bool shareAGroup(const registry::ClusterMap& map, ServerId one, ServerId other) {
    return std::ranges::any_of(map.groups, [&](const registry::GroupRow& g) {
        return std::ranges::count(g.members, one, &raft::Member::server) > 0 &&
               std::ranges::count(g.members, other, &raft::Member::server) > 0;
    });
}

constexpr u64 kHeardMs = 1500;   // a server says once a second that it is there
constexpr int kMoveLooks = 3000; // 200 ms apart

// Its groups have all the members that they can have now.
bool groupsAreWhole(const registry::ClusterMap& map, const Hints& hints, const registry::ServerRow& row) {
    std::size_t there = 0;
    for (const auto& s : map.servers)
        there += s.role == row.role && s.replaced_by.value == 0 && (s.id == row.id || hintIfUp(hints, s.id));
    return std::ranges::all_of(map.groups, [&](const registry::GroupRow& g) {
        return roleFor(g.id) != row.role ||
               (g.learners.empty() && g.members.size() >= std::min<std::size_t>(map.replicas, there));
    });
}

// Whether the others have all of the group without it.
Result<> mayGoWithout(const registry::GroupRow& g, const registry::ServerRow& row, const Hints& hints) {
    const std::string name = groupName(g.id);
    if (g.members.size() < 2)
        return Error(Code::NotPermitted, fmt::format("{} has the only copy of {}, so its data is still needed", row.name, name));
    std::size_t there = 0;
    bool led = false;
    for (const raft::Member& m : g.members) {
        const auto* hint = hintIfUp(hints, m.server);
        if (m.server == row.id || !hint || hint->silent_ms > kHeardMs) continue;
        there++;
        led = led || leads(hints, m.server, g.id);
    }
    if (led && there > g.members.size() / 2) return Ok{};
    return Error(
        Code::Unavailable,
        fmt::format("{0} has no majority without {1}, so the data of {1} may be needed. Start the other members, or start "
                    "{1} again; if they are lost for good, use `skua admin recover-group`",
                    name, row.name));
}

} // namespace

Task<Result<Replacement>> replaceServer(Client& client, std::string name, std::string with) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY(const registry::ServerRow row, serverNamed(client.cluster.map(), name));
    CO_TRY(const registry::ServerRow other, serverNamed(client.cluster.map(), with));
    const Replacement done{row.name, other.name, shareAGroup(client.cluster.map(), row.id, other.id)};
    registry::ReplaceServer replace{row.id, other.id};
    CO_TRY_OK(co_await client.metadata.caller.mutate(kRegistryGroup, replace));
    for (int i = 0; i < kMoveLooks; i++) {
        CO_TRY_OK(co_await client.cluster.refresh());
        if (!inAGroup(client.cluster.map(), row.id, 0)) co_return done;
        co_await sleepFor(client.clock, 200 * kMillisecond);
    }
    co_return Error(Code::Unavailable,
                    fmt::format("{} has not taken over all groups of {} yet; this continues, and `skua status -v` shows it",
                                other.name, row.name));
}

Result<std::string> successorOf(client::Cluster& cluster, const registry::ServerRow& leaving) {
    if (leaving.replaced_by.value != 0) return std::to_string(leaving.replaced_by.value); // the command was interrupted
    std::vector<std::string> staying;
    for (const registry::ServerRow& other : cluster.map().servers) {
        if (other.id == leaving.id || other.role != leaving.role || other.replaced_by.value != 0) continue;
        if (!hintIfUp(cluster.serverHints(), other.id)) continue;
        if (!shareAGroup(cluster.map(), leaving.id, other.id)) return other.name;
        staying.push_back(other.name);
    }
    if (staying.size() >= std::max<std::size_t>(1, cluster.map().replicas)) return staying.front();
    return Error(
        Code::NotPermitted,
        fmt::format("no server can take over all groups of {}; start a new server of the same kind first", leaving.name));
}

Task<Result<u64>> dispensableStore(Client& client, std::string name) {
    constexpr int kLooks = 50; // 200 ms apart
    for (int i = 0;; i++) {
        CO_TRY_OK(co_await client.cluster.refresh());
        CO_TRY(const registry::ServerRow row, serverNamed(client.cluster.map(), name));
        if (row.role == registry::ServerRole::kBlocks || row.role == registry::ServerRole::kMount)
            co_return Error(Code::Invalid, fmt::format("{0} is not a metadata server, so its data cannot be copied from others; "
                                                       "`skua cluster start {0}` starts it with its data",
                                                       name));
        const auto& hints = client.cluster.serverHints();
        // Others that ended when it did are known to be gone only when it is.
        if (const auto* own = hintIfUp(hints, row.id); !own || own->silent_ms > 2 * kHeardMs) {
            Result<> may = Ok{};
            for (const auto& g : client.cluster.map().groups)
                for (const raft::Member& m : g.members)
                    if (m.server == row.id && may) may = mayGoWithout(g, row, hints);
            if (may) co_return row.store;
            if (may.error().code != Code::Unavailable || i > kLooks) co_return may.error(); // they may be choosing a leader
        } else if (i > kLooks) {
            co_return Error(Code::Busy, fmt::format("{} still runs at {}; stop it first", name, row.address.text));
        }
        co_await sleepFor(client.clock, 200 * kMillisecond);
    }
}

Task<Result<>> waitRejoined(Client& client, std::string name, u64 old_store) {
    for (int i = 0; i < kMoveLooks; i++) {
        const Result<> fresh = co_await client.cluster.refresh(); // else the registry is choosing a leader, say
        const registry::ClusterMap& map = client.cluster.map();
        const auto row = serverNamed(map, name);
        if (fresh && row && row->store != old_store && !inAGroup(map, row->id, old_store) &&
            groupsAreWhole(map, client.cluster.serverHints(), *row))
            co_return Ok{};
        co_await sleepFor(client.clock, 200 * kMillisecond);
    }
    co_return Error(Code::Unavailable,
                    name + " has not copied all its groups yet; this continues, and `skua status -v` shows it");
}

} // namespace skua::admin
