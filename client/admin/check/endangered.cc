#include "client/admin/check/endangered.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua::admin {

namespace {

constexpr u32 kPastTheLast = 8; // ids above the highest that the map names: those disks may have been removed

struct Asking {
    Client& client;
    const u64 end; // 0: none
    const std::function<void(const EndangeredPart&)>& each;
    const Silent silent;
    Endangered found;
};

// Dead disks, and removed ones: the map does not name those any more.
std::vector<BlockServiceId> lostDisks(client::Cluster& cluster, Silent silent) {
    const registry::ClusterMap& map = cluster.map();
    std::set<u32> there;
    for (const registry::DiskRow& disk : map.disks)
        if (disk.state != registry::DiskState::kDead && disk.state != registry::DiskState::kRemoved) there.insert(disk.id.value);
    for (const auto& [_, disk] : cluster.services())
        if (silent == Silent::kIsLost && !disk.up) there.erase(disk.id.value);
    u32 last = 0;
    for (const registry::DiskRow& disk : map.disks) last = std::max(last, disk.id.value);
    std::vector<BlockServiceId> lost;
    for (u32 id = 1; id <= last + kPastTheLast && lost.size() < 4'096; id++)
        if (!there.contains(id)) lost.push_back({id});
    return lost;
}

Task<Result<>> askShard(Asking& all, ShardId shard) {
    shard::Endangered request;
    ContentId last;
    bool last_unreadable = false;
    const auto giveUp = [&](const std::string& why) {
        all.found.complete = false;
        all.found.unjudged.insert(fmt::format("shard {}: {}", shard.value, why));
        return Ok{};
    };
    while (all.end == 0 || all.client.clock.now().value < all.end) {
        request.lost = lostDisks(all.client.cluster, all.silent);
        auto reply = co_await all.client.metadata.caller.query(groupOf(shard), request);
        if (reply.code() == Code::Invalid) co_return giveUp("it runs an older release");
        if (!reply) co_return giveUp(reply.error().message());
        for (const shard::EndangeredContent& c : reply->contents) {
            if (c.content != last) last_unreadable = false;
            all.found.contents += c.content != last;
            all.found.spans += c.spans;
            all.found.unreadable += c.unreadable > 0 && !last_unreadable;
            last_unreadable = last_unreadable || c.unreadable > 0;
            last = c.content;
            if (all.each) all.each(c);
        }
        if (reply->end) co_return Ok{};
        if (std::pair(reply->content, reply->offset) <= std::pair(request.content, request.offset))
            co_return giveUp("its answers repeat themselves");
        request.content = reply->content;
        request.offset = reply->offset;
    }
    all.found.complete = false;
    co_return Ok{};
}

} // namespace

std::string Endangered::text() const {
    if (contents == 0) return {};
    const char* least = complete ? "" : "at least ";
    std::string text = fmt::format(
        "{}{} {} several in one failure domain, and may be lost with the next failure; `skua find --endangered` lists the "
        "files\n",
        least, contents,
        contents == 1 ? "file or past version misses blocks or has" : "files or past versions miss blocks or have");
    if (unreadable > 0)
        text +=
            fmt::format("{}{} of them cannot be read, because more blocks are lost than parity can replace\n", least, unreadable);
    return text;
}

std::string Endangered::textForNow() const {
    return fmt::format("{}{} {} cannot be read until disks are back; `skua find --endangered` lists the files\n",
                       complete ? "" : "at least ", unreadable,
                       unreadable == 1 ? "file or past version" : "files or past versions");
}

bool anyDiskIsSilent(client::Cluster& cluster) {
    return lostDisks(cluster, Silent::kIsLost) != lostDisks(cluster, Silent::kWillReturn);
}

Task<Endangered> findEndangered(Client& client, u64 limit_ns, std::function<void(const EndangeredPart&)> each, Silent silent) {
    Asking all{client, limit_ns == 0 ? 0 : client.clock.now().value + limit_ns, each, silent, {}};
    const ShardWork ask = [&](ShardId shard) { return askShard(all, shard); };
    (void)co_await forEachShard(client, ask);
    co_return std::move(all.found);
}

} // namespace skua::admin
