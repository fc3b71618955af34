#include "client/admin/status/activity.h"

#include <nlohmann/json.hpp>

namespace skua::admin {

namespace {

using Json = nlohmann::json;

Task<> askBlockServer(net::Transport& transport, net::Address server, DiskInfos& infos) {
    const blocks::Info request{};
    const auto reply = co_await askServer(transport, server, request, kSecond);
    if (!reply) co_return;
    for (const blocks::DiskInfo& disk : reply->disks) infos[disk.service.value] = disk;
}

Task<> countRequests(net::Transport& transport, registry::ServerRow server, Counters& all) {
    const auto reply = co_await hostStatusOf(transport, server.address, kSecond);
    if (reply) all.requests[server.id.value] = reply->requests.admitted;
}

// A counter that has become smaller belongs to a server that has started again.
u64 perSecond(u64 now, u64 before, u64 ns) {
    return now < before || ns == 0 ? 0 : static_cast<u64>(static_cast<double>(now - before) * kSecond / static_cast<double>(ns));
}

} // namespace

Task<> askDiskInfos(net::Transport& transport, client::Cluster& cluster, DiskInfos& infos) {
    TaskGroup asked;
    for (const registry::ServerRow& row : cluster.map().servers)
        if (row.role == registry::ServerRole::kBlocks && hintIfUp(cluster.serverHints(), row.id))
            asked.spawn(askBlockServer(transport, row.address, infos));
    co_await asked.all();
}

Task<Result<Counters>> askCounters(Client& client, net::Transport& transport, net::Transport* servers) {
    CO_TRY_OK(co_await client.cluster.refresh());
    Counters all;
    all.at = client.clock.now().value;
    TaskGroup asked;
    asked.spawn(askDiskInfos(transport, client.cluster, all.disks));
    for (const registry::ServerRow& row : client.cluster.map().servers)
        if (row.role == registry::ServerRole::kShard && servers && hintIfUp(client.cluster.serverHints(), row.id))
            asked.spawn(countRequests(*servers, row, all));
    co_await asked.all();
    co_return all;
}

Json activityBetween(Client& client, const Counters& before, const Counters& now, const RepairReport& repairs) {
    const u64 ns = now.at - before.at;
    registry::ClusterMap map = client.cluster.map();
    forgetLost(map, repairs, client.cluster);
    Json servers = Json::array(), disks = Json::array();
    u64 read = 0, written = 0, requests = 0, capacity = 0, used = 0, free = 0;
    std::map<u32, std::pair<u64, u64>> flows; // by server: read, written
    for (const registry::DiskRow& row : map.disks) {
        const client::Service* service = client.cluster.service(row.id);
        if (!service) continue;
        const client::Service& d = *service;
        Json one = {{"id", row.id.value}, {"server", serverName(map, row.server, "?")}, {"up", d.up}};
        one.update({{"capacity", d.capacity}, {"used", d.used}, {"free", d.free}});
        capacity += d.capacity, used += d.used, free += d.up ? d.free : 0;
        const auto a = before.disks.find(row.id.value), b = now.disks.find(row.id.value);
        if (a != before.disks.end() && b != now.disks.end()) {
            const u64 in = perSecond(b->second.written_bytes, a->second.written_bytes, ns);
            const u64 out = perSecond(b->second.read_bytes, a->second.read_bytes, ns);
            one.update({{"read_bytes_per_s", out}, {"written_bytes_per_s", in}, {"folder", b->second.path}});
            read += out, written += in;
            flows[row.server.value].first += out;
            flows[row.server.value].second += in;
        }
        disks.push_back(std::move(one));
    }
    for (const registry::ServerRow& row : map.servers) {
        const auto* hint = hintIfUp(client.cluster.serverHints(), row.id);
        Json one = {{"name", row.name}, {"up", hint != nullptr}, {"leads", hint ? hint->leads.size() : 0}};
        if (const auto flow = flows.find(row.id.value); flow != flows.end())
            one.update({{"read_bytes_per_s", flow->second.first}, {"written_bytes_per_s", flow->second.second}});
        const auto a = before.requests.find(row.id.value), b = now.requests.find(row.id.value);
        if (a != before.requests.end() && b != now.requests.end()) {
            one["requests_per_s"] = perSecond(b->second, a->second, ns);
            requests += one["requests_per_s"].get<u64>();
        }
        servers.push_back(std::move(one));
    }
    return {{"cluster", toHex(map.cluster.value)},
            {"read_bytes_per_s", read},
            {"written_bytes_per_s", written},
            {"requests_per_s", now.requests.empty() ? Json() : Json(requests)}, // null: not known
            {"space", {{"capacity", capacity}, {"used", used}, {"free", free}}},
            {"repair", repairs.known ? repairs.json() : Json()},
            {"servers", std::move(servers)},
            {"disks", std::move(disks)}};
}

} // namespace skua::admin
