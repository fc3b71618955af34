#include "client/meta/spread.h"

#include <numeric>
#include "shard/messages.h"

namespace skua::client {

namespace {
constexpr u64 kCountEvery = 10 * kSecond;
constexpr u64 kAnyway = 10'000; // inodes more than the others do no harm
} // namespace

bool isCrowded(const std::vector<u64>& inodes, ShardId shard) {
    if (shard.value >= inodes.size()) return false;
    const u64 mean = std::accumulate(inodes.begin(), inodes.end(), u64{0}) / inodes.size();
    return inodes[shard.value] > mean + mean / 4 + kAnyway;
}

bool Spread::stays(InodeId dir) {
    const Monotonic now = clock_.now();
    if (tasks_.running() == 0 && (inodes_.empty() || now.value >= countedAt_.value + kCountEvery)) {
        countedAt_ = now;
        inodes_.resize(cluster_.shards());
        for (u16 s = 0; s < cluster_.shards(); s++) tasks_.spawn(count(ShardId{s}));
    }
    return !isCrowded(inodes_, dir.shard());
}

Task<> Spread::count(ShardId shard) {
    shard::Usage ask;
    const auto reply = co_await caller_.query(groupOf(shard), ask);
    if (reply) inodes_[shard.value] = reply->inodes;
    co_return Ok{};
}

} // namespace skua::client
