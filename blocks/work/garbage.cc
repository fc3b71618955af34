#include "blocks/work/garbage.h"

namespace skua::blocks {

Task<> GarbageWorker::collectGarbage() {
    while (!stopping_.isSet()) {
        const u64 started = ring_.now().value;
        for (ShardId id{0}; mayAsk(id); id.value++) {
            if (!mayErase(disk_)) break;
            bool more = true;
            while (more && !stopping_.isSet()) more = co_await garbageOf(id);
        }
        // Hundreds of idle shards are asked less often each: what a shard has for us is not urgent.
        const u64 usual = std::max(map_.local ? 2 * kSecond : 10 * kSecond, map_.shards * kAskGapNs);
        const u64 round = options_.garbage_ns ? options_.garbage_ns : usual;
        const u64 left = leftOf(round, started);
        co_await rest(left);
    }
    co_return Ok{};
}

Task<bool> GarbageWorker::garbageOf(ShardId shard) {
    shard::TakeGarbage take{.service = disk_.disk.info().service, .limit = kGarbageTogether};
    const auto taken = co_await shards_.query(groupOf(shard), take);
    if (!taken || taken->blocks.empty()) co_return false;
    // Only the shard that owns a content knows whether its blocks are needed. Other blocks stay, but they are reported as done,
    // so that the shard drops their rows.
    std::vector<BlockId> own;
    for (const BlockId& id : taken->blocks) {
        if (id.content.shard() == shard) own.push_back(id);
        else
            log::error("block kept, because a shard that does not own it lists it as garbage service={} shard={} block={}.{}.{}",
                       take.service.value, shard.value, id.content.value, id.reservation.value, id.n);
    }
    // At least once, and the same again does no harm: erase, durably, then say so.
    const auto erased = co_await disk_.store->erase(std::move(own));
    if (!erased) {
        log::warn("garbage not erased service={} error=\"{}\"", take.service.value, erased.error().message());
        co_return false;
    }
    shard::DoneGarbage done{.service = take.service, .blocks = taken->blocks};
    const auto told = co_await shards_.mutate(groupOf(shard), done);
    co_return told && taken->blocks.size() >= kGarbageTogether;
}

} // namespace skua::blocks
