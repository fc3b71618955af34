#include "client/meta/spread.h"

#include "client/meta/in_parallel.h"
#include "shard/messages.h"

namespace skua::client {

Task<Result<std::vector<u64>>> inodesByShard(Cluster& cluster, net::GroupCaller& caller) {
    auto known = co_await cluster.askShards();
    if (known && !known->inodes.empty()) co_return std::move(known->inodes);
    const shard::Usage request;
    const auto replies = co_await queryEachShard(caller, cluster.shards(), request);
    std::vector<u64> inodes;
    for (const auto& reply : replies) {
        CO_TRY_OK(reply);
        inodes.push_back(reply->inodes);
    }
    co_return inodes;
}

bool Spread::stays(InodeId dir) {
    constexpr u64 kCountEvery = 10 * kSecond;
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
