#include "client/meta/features.h"

#include <algorithm>
#include "shard/messages.h"

namespace skua::client {

bool Features::hasLevel(u32 level) {
    constexpr u64 kAskEvery = kSecond;
    if (level_ >= level) return true;
    if (tasks_.running() > 0 || (askedAt_.value != 0 && clock_.now().value < askedAt_.value + kAskEvery)) return false;
    askedAt_ = clock_.now();
    tasks_.spawn(askLevel(level));
    return level_ >= level;
}

bool Features::lacks(Feature feature) const {
    return ready_ < levelFor(feature) && lacksUntil_.contains(feature) && clock_.now() < lacksUntil_.at(feature);
}

void Features::refused(Feature feature) {
    lacksUntil_[feature] = {clock_.now().value + 2 * kSecond}; // By then the cluster's level may have risen.
    (void)has(feature);
}

// Shards reach a level a moment after the registry. One that has not would refuse a commit, or a whole batch.
Task<bool> Features::shardsHaveLevel() {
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
        co_await sleepFor(clock_, kLookAgain);
    }
    co_return cluster_.shards() > 0;
}

Task<> Features::askLevel(u32 wanted) {
    constexpr u32 kProbed = shard::CountUncommitted::kSince;
    const registry::GetLevels ask;
    const auto levels = co_await caller_.query(kRegistryGroup, ask);
    if (!levels) co_return;
    ready_ = levels->ready;
    level_ = std::min(ready_, std::max(level_, kProbed - 1));
    if (ready_ > level_ && wanted >= kProbed) {
        const bool reached = co_await shardsHaveLevel();
        if (reached) level_ = levels->ready;
    }
}

Task<bool> Features::comesSoon(Feature feature) {
    const registry::GetLevels ask;
    const auto levels = co_await caller_.query(kRegistryGroup, ask);
    const auto ready = [feature](const registry::ServerLevel& server) { return server.format >= levelFor(feature); };
    co_return levels && (levels->listening || std::ranges::any_of(levels->servers, ready));
}

Task<bool> Features::pauseFor(Feature feature, int look) {
    constexpr int kLooks = 100;
    if (look >= kLooks) co_return false;
    const bool soon = co_await comesSoon(feature);
    if (soon) co_await sleepFor(clock_, 200 * kMillisecond);
    co_return soon;
}

} // namespace skua::client
