#include "blocks/work/garbage.h"

#include <utility>

namespace skua::blocks {

namespace {

// Hundreds of shards are asked less often each, because garbage is not urgent.
u64 garbageRound(const WorkOptions& options, bool local, std::size_t shards, u64 gap_ns) {
    return options.garbage_ns ? options.garbage_ns : std::max(local ? 2 * kSecond : 10 * kSecond, shards * gap_ns);
}

} // namespace

Task<> GarbageFinder::find() {
    while (!stopping_.isSet()) {
        const std::vector<ShardId> shards = cluster_.work() ? shardsWith(&registry::Work::garbage) : std::vector<ShardId>();
        if (shards.empty()) {
            auto news = cluster_.workHeard().wait();
            (void)co_await news;
            continue;
        }
        const u64 started = ring_.now().value;
        for (const ShardId shard : shards)
            if (mayAsk(shard)) co_await findIn(shard);
        const u64 left = leftOf(garbageRound(options_, map_.local, shards.size(), kAskGapNs), started);
        co_await rest(left);
    }
}

Task<> GarbageFinder::findIn(ShardId shard) {
    shard::FindGarbage ask;
    for (const GarbageWorker& worker : workers_)
        if (worker.disk() != BlockServiceId{}) ask.disks.push_back(worker.disk());
    if (ask.disks.empty()) co_return;
    const auto found = co_await shards_.query(groupOf(shard), std::move(ask));
    if (!found) co_return;
    for (GarbageWorker& worker : workers_)
        if (std::ranges::count(found->disks, worker.disk()) > 0) worker.found(shard);
}

void GarbageWorker::found(ShardId shard) {
    due_.insert(shard);
    wake();
}

Task<> GarbageWorker::collectGarbage() {
    while (!stopping_.isSet()) {
        const u64 started = ring_.now().value;
        found_.reset();
        std::set<ShardId> due = std::exchange(due_, {});
        for (ShardId id{0}; !cluster_.work() && mayAsk(id); id.value++) due.insert(id);
        for (const ShardId id : due) {
            if (!mayErase(disk_)) break;
            bool more = true;
            while (more && !stopping_.isSet()) more = co_await garbageOf(id);
        }
        auto pause = found_.wait(ring_, leftOf(garbageRound(options_, map_.local, map_.shards, kAskGapNs), started));
        (void)co_await pause;
    }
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
