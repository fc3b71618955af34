#include "client/meta/spread.h"

#include "shard/messages.h"

namespace skua::client {

namespace {

constexpr u64 kCountEvery = 10 * kSecond;

Task<> countInodes(net::GroupCaller& caller, ShardId shard, u64& inodes, Result<>& outcome) {
    const shard::Usage ask;
    const auto reply = co_await caller.query(groupOf(shard), ask);
    if (reply) inodes = reply->inodes;
    else outcome = reply.error();
}

} // namespace

Task<Result<std::vector<u64>>> inodesByShard(Cluster& cluster, net::GroupCaller& caller) {
    auto known = co_await cluster.askShards();
    if (known && !known->inodes.empty()) co_return std::move(known->inodes);
    std::vector<u64> inodes(cluster.shards());
    Result<> outcome = Ok{};
    TaskGroup shards;
    for (ShardId s{0}; s.value < cluster.shards(); s.value++) shards.spawn(countInodes(caller, s, inodes[s.value], outcome));
    co_await shards.all();
    CO_TRY_OK(outcome);
    co_return inodes;
}

bool isCrowded(const std::vector<u64>& inodes, ShardId shard) {
    return std::ranges::binary_search(registry::crowdedShards(inodes), shard);
}

bool Spread::stays(InodeId dir) {
    if (tasks_.running() == 0 && clock_.now() >= countAgain_) {
        countAgain_ = {clock_.now().value + kCountEvery};
        tasks_.spawn(count());
    }
    return !std::ranges::binary_search(crowded_, dir.shard());
}

Task<> Spread::count() {
    const auto inodes = co_await inodesByShard(cluster_, caller_);
    if (inodes) crowded_ = registry::crowdedShards(*inodes);
}

} // namespace skua::client
