#include "client/admin/shards.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/data/backup.h"

namespace skua::admin {

namespace {
constexpr u64 kAddingTakesNs = 2 * kMinute, kLookAtShardsNs = 100 * kMillisecond;
} // namespace

u16 shardsToAdd(u16 shards, u64 inodes) {
    if (inodes <= shards * kInodesPerShard) return 0;
    return static_cast<u16>(std::min<u64>(2 * (inodes / kInodesPerShard), kMostShards) - shards);
}

std::string adviceOnShards(u16 shards, u16 wanted, u64 inodes) {
    if (wanted > shards) return fmt::format("The cluster is growing from {} to {} shards.", shards, wanted);
    const u16 more = shardsToAdd(shards, inodes);
    if (more == 0) return {};
    return fmt::format(
        "Each shard holds {} million files and directories on average, and should hold at most {} million. Run "
        "`skua admin add-shards {}`.",
        inodes / shards / 1'000'000, kInodesPerShard / 1'000'000, more);
}

Task<Result<u16>> addShards(Client& client, u64 count, std::function<void()> began) {
    const auto known = co_await client.cluster.askShards();
    if (registry::isUnknownRequest(known.code()))
        co_return Error(Code::NotSupported, "adding shards needs level 8; `skua admin upgrade` says how to reach it");
    CO_TRY_OK(known);
    CO_TRY_OK(co_await client.cluster.refresh());
    // New shards would erase the blocks that a newer backup still needs.
    CO_TRY(const auto root, co_await askGroup<backup::GetRestored>(client, groupOf(kRoot.shard())));
    if (!root.confirmed)
        co_return Error(Code::Conflict, "a restore is not confirmed yet; run `skua admin restore --confirm` first");
    const u16 from = client.cluster.shards();
    if (count > u64{kMostShards} - from)
        co_return Error(Code::Invalid, fmt::format("the cluster has {} shards and can have {}, so at most {} can be added", from,
                                                   kMostShards, kMostShards - from));
    const registry::AddShards add{from, static_cast<u16>(from + count)};
    CO_TRY_OK(co_await client.metadata.caller.mutate(kRegistryGroup, add));
    if (began) began();
    for (const u64 end = client.clock.now().value + kAddingTakesNs; client.clock.now().value < end;) {
        const auto now = co_await client.cluster.askShards();
        if (now && now->used >= add.to) co_return add.to;
        co_await sleepFor(client.clock, kLookAtShardsNs);
    }
    co_return Error(Code::Unavailable,
                    "the new shards are not in use yet, because a metadata server does not answer; `skua status` says which. The "
                    "cluster finishes adding them by itself, so do not run this command again");
}

} // namespace skua::admin
