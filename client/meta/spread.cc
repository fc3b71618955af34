#include "client/meta/spread.h"

#include <algorithm>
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

bool Spread::mayUseShards() { return hasLevel(shard::MakeDirHere::kSince); }

bool Spread::hasLevel(u32 level) {
    if (level_ >= level) return true;
    if (askingLevel_ || (levelAt_.value != 0 && clock_.now().value < levelAt_.value + kLevelEvery)) return false;
    levelAt_ = clock_.now();
    askingLevel_ = true;
    tasks_.spawn(askLevel(level));
    return level_ >= level;
}

// Shards reach a level a moment after the registry. One that has not would refuse a commit, or a whole batch.
Task<bool> Spread::shardsHaveLevel() {
    constexpr int kLooks = 100;
    constexpr u64 kLookAgain = 20 * kMillisecond;
    const shard::CountUncommitted nothing;
    int looks = 0;
    for (u16 s = 0; s < cluster_.shards();) {
        const GroupId group = groupOf(ShardId{s});
        const auto answer = co_await caller_.query(group, nothing);
        if (answer) {
            s++;
            continue;
        }
        if (answer.code() != Code::NotSupported || ++looks == kLooks) co_return false;
        Sleep nap(clock_, kLookAgain);
        co_await nap;
    }
    co_return cluster_.shards() > 0;
}

Task<> Spread::askLevel(u32 wanted) {
    constexpr u32 kProbed = shard::CountUncommitted::kSince;
    const registry::GetLevels ask;
    const auto levels = co_await caller_.query(kRegistryGroup, ask);
    if (levels) level_ = std::min(levels->ready, kProbed - 1);
    if (levels && levels->ready >= kProbed && wanted >= kProbed) {
        const bool reached = co_await shardsHaveLevel();
        if (reached) level_ = levels->ready;
    }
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
