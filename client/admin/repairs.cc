#include "client/admin/repairs.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace skua::admin {

namespace {

Task<Result<>> askShard(Client& client, ShardId shard, const std::vector<BlockServiceId>& disks, RepairReport& r) {
    shard::GetRepairs ask;
    ask.disks = disks;
    const auto reply = co_await client.metadata.caller.query(groupOf(shard), std::move(ask));
    const auto moves = co_await askGroup<shard::GetMoves>(client, groupOf(shard));
    if (moves) { // an earlier release moves nothing
        r.moves.under_way += moves->under_way;
        r.moves.blocks_per_hour += moves->blocks_per_hour;
        r.moves.bytes_per_s += moves->bytes_per_s;
    }
    if (!reply || reply->referred.size() != disks.size()) {
        r.known = r.complete = false;
        co_return Ok{};
    }
    r.spans += reply->spans;
    r.blocked += reply->blocked;
    r.unreadable += reply->unreadable;
    r.under_way += reply->under_way;
    r.spans_per_hour += reply->spans_per_hour;
    r.bytes_per_s += reply->bytes_per_s;
    r.complete = r.complete && reply->complete;
    for (std::size_t i = 0; i < disks.size(); i++)
        if (reply->referred[i]) r.referred.insert(disks[i].value);
    co_return Ok{};
}

std::string inWords(u64 seconds) {
    if (seconds < 90) return fmt::format("{} s", seconds);
    if (seconds < 90 * 60) return fmt::format("{} minutes", (seconds + 30) / 60);
    return fmt::format("{} hours", (seconds + 1800) / 3600);
}

} // namespace

Task<RepairReport> askRepairs(Client& client, std::vector<BlockServiceId> disks) {
    RepairReport found;
    if (client.metadata.root() != kRoot) { // Shards would refuse a key of one volume, and log that.
        found.known = found.complete = false;
        co_return found;
    }
    const ShardWork ask = [&](ShardId shard) { return askShard(client, shard, disks, found); };
    (void)co_await forEachShard(client, ask);
    co_return found;
}

u64 RepairReport::secondsLeft() const {
    return complete && spans > 0 && spans_per_hour > 0 ? std::max<u64>(1, spans * 3600 / spans_per_hour) : 0;
}

std::string RepairReport::text() const {
    std::string text;
    if (spans > 0) {
        text += fmt::format("repair: {}{} of files to go", complete ? "" : "at least ", counted(spans, "part"));
        if (bytes_per_s > 0) text += fmt::format(", {} a second", client::humanBytes(bytes_per_s));
        if (const u64 left = secondsLeft()) text += fmt::format(", about {} left", inWords(left));
        text += "\n";
    }
    if (blocked > 0)
        text += fmt::format(
            "repair waits: for {} of files there is no failure domain left that takes blocks; bring a disk back, or add one in "
            "another domain\n",
            counted(blocked, "part"));
    return text;
}

std::string RepairReport::textOfRoom(const std::vector<u32>& disks) const {
    if (spans == 0 || under_way > 0 || disks.empty()) return {};
    return fmt::format(
        "repair and drains use only disks with {} of free space, and {} less; add a disk, or remove files and `skua purge -r` "
        "their directory\n",
        client::humanBytes(kRoomForRepair),
        disks.size() == 1 ? fmt::format("disk {} has", disks.front()) : fmt::format("{} disks have", disks.size()));
}

nlohmann::json RepairReport::json() const {
    const u64 left = secondsLeft();
    return {{"spans", spans},
            {"waiting_for_domains", blocked},
            {"unreadable_spans", unreadable},
            {"under_way", under_way},
            {"spans_per_hour", spans_per_hour},
            {"bytes_per_s", bytes_per_s},
            {"seconds_left", left ? nlohmann::json(left) : nlohmann::json()}, // null: not known
            {"complete", complete},
            {"rebalancing",
             {{"under_way", moves.under_way}, {"blocks_per_hour", moves.blocks_per_hour}, {"bytes_per_s", moves.bytes_per_s}}}};
}

std::vector<BlockServiceId> disksToEmpty(const registry::ClusterMap& map) {
    std::vector<BlockServiceId> disks;
    for (const registry::DiskRow& disk : map.disks)
        if ((disk.state == registry::DiskState::kDead || disk.state == registry::DiskState::kDraining) && disks.size() < 4'096)
            disks.push_back(disk.id);
    return disks;
}

std::set<u32> forgetLost(registry::ClusterMap& map, const RepairReport& repairs, client::Cluster& cluster) {
    std::set<u32> gone;
    if (!repairs.known) return gone;
    for (const registry::DiskRow& disk : map.disks)
        if (disk.state == registry::DiskState::kDead && !responds(cluster, disk.id) && !repairs.referred.contains(disk.id.value))
            gone.insert(disk.id.value);
    std::erase_if(map.disks, [&](const registry::DiskRow& disk) { return gone.contains(disk.id.value); });
    std::erase_if(map.servers, [&](const registry::ServerRow& server) {
        const Hints& hints = cluster.serverHints();
        return server.role == registry::ServerRole::kBlocks && hints.contains(server.id.value) && !hintIfUp(hints, server.id) &&
               disksOf(map, server.id).empty();
    });
    return gone;
}

} // namespace skua::admin
