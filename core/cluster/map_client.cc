#include "core/cluster/map_client.h"

#include "core/data/checksum.h"

namespace skua::registry {

u64 sumOf(const ClusterMap& map) {
    const std::string bytes = wire::encode(map);
    return plainSum(bytes.data(), bytes.size());
}

void applyChange(ClusterMap& map, const MapChange& change) {
    ClusterMap next = change.rows;
    next.servers = std::move(map.servers);
    next.disks = std::move(map.disks);
    next.groups = std::move(map.groups);
    putRows(next.servers, change.rows.servers);
    putRows(next.disks, change.rows.disks);
    putRows(next.groups, change.rows.groups);
    const auto drop = [](auto& rows, const auto& gone) {
        if (!gone.empty()) std::erase_if(rows, [&](const auto& row) { return std::ranges::binary_search(gone, row.id); });
    };
    drop(next.servers, change.gone_servers);
    drop(next.disks, change.gone_disks);
    map = std::move(next);
}

Task<Result<MapClient::News>> MapClient::ask(net::GroupCaller& caller, const ClusterMap& map, Wish wish) {
    if (clock_.now() < oldUntil_) co_return co_await askForAll(caller, map.version, wish.wait);
    GetChanges request{.since = map.version, .wait = wish.wait, .servers = wish.servers};
    if (wish.hints) request.hints = mark_;
    auto reply = co_await caller.query(kRegistryGroup, request, wish.wait);
    if (isUnknownRequest(reply.code())) {
        oldUntil_ = {clock_.now().value + kOldFor};
        co_return co_await askForAll(caller, map.version, wish.wait);
    }
    CO_TRY_OK(reply);
    News news{std::move(reply->map)};
    if (!reply->changes.empty() && map.version < reply->changes.back().rows.version) {
        ClusterMap& next = news.map.emplace(map);
        for (const MapChange& change : reply->changes)
            if (next.version < change.rows.version) applyChange(next, change);
        // The changes are of another history, such as that of a registry that was made anew.
        if (sumOf(next) != reply->sum) co_return co_await askForAll(caller, MapVersion(), false);
    }
    if (request.hints) takeHints(*request.hints, *reply, news);
    co_return news;
}

Task<Result<MapClient::News>> MapClient::askForAll(net::GroupCaller& caller, MapVersion since, bool wait) {
    const GetMap request{since, wait};
    CO_TRY(auto reply, co_await caller.query(kRegistryGroup, request, wait));
    mark_ = {};
    disks_ = std::move(reply.disks);
    co_return News{std::move(reply.map), true, std::move(reply.servers)};
}

void MapClient::takeHints(HintMark asked, GetChanges::Reply& reply, News& news) {
    const bool same_leader = reply.mark.leader == mark_.leader;
    if (same_leader && reply.mark.number < mark_.number) return;
    if (reply.all_disks) disks_ = std::move(reply.disks);
    else if (same_leader && asked.number <= mark_.number) putRows(disks_, reply.disks);
    else return;
    mark_ = reply.mark;
    news.hinted = true;
    news.servers = std::move(reply.servers);
}

} // namespace skua::registry
