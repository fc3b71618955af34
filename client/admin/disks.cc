#include "client/admin/disks.h"

#include <fmt/format.h>
#include "client/admin/repairs.h"
#include "core/data/geometry.h"

namespace skua::admin {

namespace {

using registry::DiskState;

constexpr u64 kListWithin = 10 * kSecond;
constexpr u64 kBusyPause = 50 * kMillisecond;
constexpr int kMostBusy = 200; // answers in a row

Task<Result<bool>> anyUncommitted(Client& client, const std::vector<blocks::BlockInfo>& blocks) {
    std::map<ShardId, shard::CountUncommitted> questions;
    for (const blocks::BlockInfo& block : blocks)
        if (block.id.content.shard().value < client.cluster.shards())
            questions[block.id.content.shard()].blocks.push_back(block.id);
    for (const auto& question : questions) {
        const auto count = co_await client.metadata.caller.query(groupOf(question.first), question.second);
        if (count.code() == Code::Invalid || count.code() == Code::NotSupported) continue; // an earlier release or level
        if (!count) co_return count.error();
        if (count->blocks > 0) co_return true;
    }
    co_return false;
}

} // namespace

Task<Result<Writers>> writersOf(Client& client, net::Transport& servers, BlockServiceId disk, u64 end) {
    const client::Service* service = client.cluster.service(disk);
    if (!service) co_return Writers::kUnknown;
    const net::Address address = service->address;
    blocks::ListBlocks list;
    list.service = disk;
    list.limit = blocks::kMaxIdsPerMessage;
    int busy = 0;
    for (u64 now = 0; (now = client.clock.now().value) < end;) {
        const auto listed = co_await askServer(servers, address, list, std::min(kListWithin, end - now));
        busy = listed.code() == Code::Busy ? busy + 1 : 0;
        if (busy > 0 && busy < kMostBusy) {
            co_await sleepFor(client.clock, kBusyPause);
            continue;
        }
        if (!listed) break;
        CO_TRY(const bool any, co_await anyUncommitted(client, listed->blocks));
        if (any) co_return Writers::kSome;
        if (listed->end || listed->blocks.empty()) co_return Writers::kNone;
        list.after = listed->blocks.back().id;
    }
    co_return Writers::kUnknown;
}

Task<Result<std::vector<NamedDisk>>> findDisks(Client& client, std::string text) {
    CO_TRY_OK(co_await client.cluster.refresh());
    co_return disksNamed(client.cluster.map(), text);
}

Task<Result<>> setDisk(Client& client, BlockServiceId disk, DiskState state) {
    const registry::SetDisk request{disk, state, {}};
    CO_TRY_OK(co_await client.metadata.caller.mutate(kRegistryGroup, request));
    co_return Ok{};
}

Task<Result<NamedDisk>> declareDisk(Client& client, std::string text, DiskState state, bool force) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY(const registry::DiskRow disk, diskNamed(client.cluster.map(), text));
    std::string name = "disk " + std::to_string(disk.id.value);
    if (const auto* server = serverWithId(client.cluster.map(), disk.server)) name += " of " + server->name;
    if (state == DiskState::kDead && !force && responds(client.cluster, disk.id))
        co_return Error(Code::NotPermitted,
                        name +
                            " responds. If it is declared dead, its blocks count as lost; to keep only new blocks away, use "
                            "set-read-only. --force declares it dead anyway");
    CO_TRY_OK(co_await setDisk(client, disk.id, state));
    co_return NamedDisk{disk, name};
}

Task<Result<std::string>> checkDrain(Client& client, std::vector<NamedDisk> leaving) {
    // If the root's shard is away, the map's scheme is used instead. That one can be a few seconds old.
    const net::CallerLimits usual = limitRequests(client, 3 * kSecond);
    (void)co_await client.metadata.policies.of(client.metadata.root(), true);
    client.metadata.caller.setLimits(usual);
    std::set<std::string> before, after;
    for (const auto& [id, disk] : client.cluster.services()) {
        if (disk.state != DiskState::kUp) continue;
        before.insert(disk.domain);
        if (std::ranges::count(leaving, id, [](const NamedDisk& d) { return d.row.id.value; }) == 0) after.insert(disk.domain);
    }
    const Policy& policy = client.metadata.policies.lastOf(client.metadata.root());
    const Geometry g = geometry::choose(policy, geometry::maxSpan(policy));
    if (after == before || after.size() >= g.blocks()) co_return std::string();
    const std::string left = fmt::format("the scheme {}+{} needs {} failure domains, and this drain leaves {}", g.data, g.parity,
                                         g.blocks(), after.size());
    if (after.size() < client::leastDomains(g))
        co_return Error(Code::NotPermitted, left + ", so no file could be written; add a disk first");
    co_return left;
}

Task<Result<std::vector<NamedDisk>>> removableDisks(Client& client, net::Transport& servers, std::string text) {
    CO_TRY(const auto disks, co_await findDisks(client, text));
    std::vector<BlockServiceId> ids;
    for (const NamedDisk& disk : disks) {
        ids.push_back(disk.row.id);
        if (disk.row.state != DiskState::kDraining && disk.row.state != DiskState::kDead)
            co_return Error(
                Code::NotPermitted,
                fmt::format("{} is in use: `skua admin drain {}` first, and wait until it is empty", disk.text, text));
    }
    // Writers come first: what they commit meanwhile shows up in the shards' answers below.
    // A disk that does not respond passes, because it serves no writer anyway.
    for (const NamedDisk& disk : disks) {
        if (disk.row.state != DiskState::kDraining) continue;
        CO_TRY(const Writers writers, co_await writersOf(client, servers, disk.row.id));
        if (writers == Writers::kSome)
            co_return Error(Code::NotPermitted,
                            fmt::format("{} has blocks of a file that is still being written; try again in a minute, or when the "
                                        "writer has finished (if it was killed, in an hour)",
                                        client.services.describe(disk.row.id)));
    }
    const RepairReport repairs = co_await askRepairs(client, std::move(ids));
    if (!repairs.known)
        co_return Error(Code::Unavailable,
                        "not every shard says whether it has blocks there: one is away, or runs an earlier release; try again");
    for (const NamedDisk& disk : disks)
        if (repairs.referred.contains(disk.row.id.value))
            co_return Error(Code::NotPermitted,
                            disk.text + " still has blocks of files: `skua status` says how far it is, and what it waits for");
    co_return disks;
}

std::vector<std::string> emptiedServers(const registry::ClusterMap& map, const std::string& text) {
    std::vector<std::string> names;
    const auto named = disksNamed(map, text);
    if (!named) return names;
    for (const auto& server : map.servers) {
        const auto gone = std::ranges::count(*named, server.id, [](const NamedDisk& disk) { return disk.row.server; });
        if (gone > 0 && gone == std::ssize(disksOf(map, server.id))) names.push_back(server.name);
    }
    return names;
}

} // namespace skua::admin
