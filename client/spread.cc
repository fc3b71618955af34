#include "client/spread.h"

#include <numeric>
#include "shard/messages.h"

namespace skua::client {

namespace {
constexpr u64 kCountEvery = 10 * kSecond, kLevelEvery = kSecond;
constexpr u64 kAnyway = 10'000; // inodes more than the others do no harm
} // namespace

bool isCrowded(const std::vector<u64>& inodes, ShardId shard) {
    if (shard.value >= inodes.size()) return false;
    const u64 mean = std::accumulate(inodes.begin(), inodes.end(), u64{0}) / inodes.size();
    return inodes[shard.value] > mean + mean / 4 + kAnyway;
}

bool Spread::mayUseShards() { return level() >= shard::MakeDirHere::kSince; }

u32 Spread::level() {
    if (level_ >= kLevel || askingLevel_ || (levelAt_.value != 0 && clock_.now().value < levelAt_.value + kLevelEvery))
        return level_;
    levelAt_ = clock_.now();
    askingLevel_ = true;
    tasks_.spawn(askLevel());
    return level_;
}

Task<> Spread::askLevel() {
    const registry::GetLevels ask;
    const auto levels = co_await caller_.query(kRegistryGroup, ask);
    if (levels) level_ = levels->ready;
    askingLevel_ = false;
    co_return Ok{};
}

bool Spread::stays(InodeId dir) {
    if (dir == kRoot || !mayUseShards()) return false;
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

Task<> Spread::stopped() {
    (void)co_await tasks_.all();
    co_return Ok{};
}

} // namespace skua::client
