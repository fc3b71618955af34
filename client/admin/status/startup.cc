#include "client/admin/status/startup.h"

#include <fmt/format.h>

namespace skua::admin {

Result<> checkReservation(u64 seconds) {
    if (seconds >= shard::kShortestReservation && seconds <= 3600) return Ok{};
    return Error(Code::Invalid, "from 30s to 1h, because clients extend it while they write");
}

Task<Result<>> checkNameIsFree(net::Pool& pool, std::vector<std::string> addresses, std::string own) {
    for (const std::string& address : addresses) {
        const net::Address to{address};
        const auto reply = co_await hostStatusOf(pool, to, kSecond);
        if (!reply || reply->name != own) continue;
        co_return Error(Code::Exists, fmt::format("the machine at {} has the same name, {}: change the host name of this one, or "
                                                  "say --name",
                                                  address, own));
    }
    co_return Ok{};
}

Task<Result<>> lookAtReadiness(Client& client, u64 disks, Readiness& seen) {
    std::string& missing = seen.missing;
    CO_TRY_OK(co_await client.cluster.refresh());
    const auto& map = client.cluster.map();
    missing.clear();
    seen.aside.clear();
    u64 formatted = 0, up = 0, aside = 0;
    for (const auto& group : map.groups) formatted += group.formatted;
    for (const auto& [id, service] : client.cluster.services()) {
        // For its first seconds, a registry calls disks up whose server it has not heard from.
        const bool heard = hintIfUp(client.cluster.serverHints(), service.server) != nullptr;
        up += heard && service.up && service.state == registry::DiskState::kUp;
        if (service.state == registry::DiskState::kUp || (!service.up && service.state == registry::DiskState::kDead)) continue;
        aside++;
        seen.aside += (seen.aside.empty() ? "" : ", ") + std::to_string(id);
    }
    u64 bare = 0;
    for (const auto& server : map.servers)
        bare += server.role == registry::ServerRole::kBlocks && hintIfUp(client.cluster.serverHints(), server.id) &&
                disksOf(map, server.id).empty();
    seen.removed = up + aside < disks && up + aside + bare >= disks;
    const u64 groups = 2ull + map.shards;
    if (formatted < groups) missing = std::to_string(groups - formatted) + " of " + std::to_string(groups) + " groups";
    else if (up + aside < disks && !seen.removed)
        missing = std::to_string(disks - up - aside) + " of " + std::to_string(disks) + " disks";
    u64 led = 0;
    for (const auto& [_, hint] : client.cluster.serverHints()) led += hint.up ? hint.leads.size() : 0;
    if (missing.empty() && led < groups)
        missing = std::to_string(groups - led) + " leaders of " + std::to_string(groups) + " groups";
    if (!missing.empty()) co_return Ok{};
    CO_TRY_OK(co_await client.metadata.getAttr(client.metadata.root()));
    co_return Ok{};
}

Task<Result<u32>> servedDiskOf(Client& client, std::string server) {
    CO_TRY_OK(co_await client.cluster.refresh());
    const auto& map = client.cluster.map();
    for (const auto& row : map.servers)
        for (const auto& disk : map.disks)
            if (const auto at = client.cluster.services().find(disk.id.value);
                row.name == server && disk.server == row.id && at != client.cluster.services().end() && at->second.up)
                co_return disk.id.value;
    co_return Error(Code::NotFound);
}

Task<Result<>> ownTheRoot(Client& client, u32 uid, u32 gid) {
    CO_TRY(Attributes root, co_await client.metadata.getAttr(kRoot));
    if (root.uid != 0 || uid == 0) co_return Ok{};
    shard::SetAttr own;
    own.inode = kRoot;
    own.uid = uid;
    own.gid = gid;
    CO_TRY_OK(co_await client.metadata.setAttr(own));
    co_return Ok{};
}

} // namespace skua::admin
