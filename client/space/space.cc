#include "client/space/space.h"

#include "client/client.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

// A shard takes no new data if most of its servers have too little room.
bool metadataIsFull(const Cluster& cluster) {
    const auto low = [&](const raft::Member& member) {
        const auto hint = cluster.serverHints().find(member.server.value);
        return hint != cluster.serverHints().end() && hint->second.low;
    };
    return std::ranges::any_of(cluster.map().groups, [&](const registry::GroupRow& group) {
        return kindOf(group.id) == GroupKind::kShard && 2 * std::ranges::count_if(group.members, low) > std::ssize(group.members);
    });
}

Task<> addWaitingOf(Client& client, ShardId shard, WaitingSpace& sum) {
    const shard::GetWaiting ask;
    const auto reply = co_await client.metadata.caller.query(groupOf(shard), ask);
    if (!reply) co_return;
    sum.replaced_bytes += reply->replaced_bytes;
    sum.replaced_for_ns = std::max(sum.replaced_for_ns, reply->replaced_for_ns);
    if (reply->past_in_ns && (!sum.past_in_ns || reply->past_in_ns < sum.past_in_ns)) sum.past_in_ns = reply->past_in_ns;
}

} // namespace

FullSpan::FullSpan(const Policy& resolved) : length(geometry::maxSpan(resolved)), geometry(geometry::choose(resolved, length)) {}

u64 inSameSpace(u64 bytes, const FullSpan& from, const FullSpan& to) {
    const u64 times = u64{from.geometry.blocks()} * to.geometry.data, by = u64{from.geometry.data} * to.geometry.blocks();
    if (bytes / by >= kMaxFileSize / times) return kMaxFileSize;
    return bytes / by * times + bytes % by * times / by;
}

FsSpace spaceOnDisks(Cluster& cluster, const FullSpan& span) {
    FsSpace s;
    const Geometry& g = span.geometry;
    std::map<std::string, u64> free, capacity; // by failure domain
    for (const auto& [id, service] : cluster.services()) {
        if (service.state == registry::DiskState::kRemoved) continue;
        s.disks++;
        if (service.state == registry::DiskState::kDead || !service.up) continue;
        s.disks_up++;
        s.capacity += service.capacity;
        s.used += service.used;
        capacity[service.domain] += service.capacity;
        if (service.state != registry::DiskState::kUp) continue;
        s.free += service.free;
        // A long file cannot use what is left on a disk without room for its block.
        if (service.free < geometry::blockLength(g, span.length)) s.disks_full++;
        else free[service.domain] += service.free;
    }
    const auto logical = [&](const std::map<std::string, u64>& domains) {
        std::vector<u64> bytes;
        for (const auto& [name, n] : domains) bytes.push_back(n);
        return roomPerBlock(std::move(bytes), g.blocks(), leastDomains(g)) * g.data;
    };
    s.free_logical = logical(free);
    s.capacity_logical = logical(capacity);
    return s;
}

FsSpace knownSpace(Client& client, const FullSpan& span) {
    FsSpace s = spaceOnDisks(client.cluster, span);
    if (metadataIsFull(client.cluster)) s.free_logical = 0;
    s.claimed = client.claims.total(span);
    s.free_logical -= std::min(s.free_logical, s.claimed);
    return s;
}

Task<Result<FsSpace>> askSpace(Client& client, std::optional<FullSpan> span) {
    (void)co_await client.cluster.refresh();
    CO_TRY(auto usage, co_await client.metadata.usage());
    (void)co_await client.claims.refresh();
    FsSpace s = knownSpace(client, span.value_or(FullSpan(client.cluster.defaultPolicy())));
    s.inodes = usage.inodes;
    s.files = usage.files;
    s.directories = usage.directories;
    s.bytes = usage.bytes;
    s.past_bytes = usage.past_bytes;
    co_return s;
}

Task<WaitingSpace> askWaitingSpace(Client& client) {
    WaitingSpace sum;
    TaskGroup shards;
    for (u16 s = 0; s < client.cluster.shards(); s++) shards.spawn(addWaitingOf(client, ShardId{s}, sum));
    co_await shards.all();
    co_return sum;
}

} // namespace skua::client
