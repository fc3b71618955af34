#include "blocks/work/sweep.h"

namespace skua::blocks {

Task<> SweepWorker::sweep() {
    for (bool more = false; !stopping_.isSet();) {
        const u64 usual = map_.local ? 5 * kSecond : 10 * kSecond, wanted = options_.sweep_ns ? options_.sweep_ns : usual;
        const bool serves = disk_.registered && usable(disk_) && map_.shards != 0;
        const u64 until_offer = serves ? disk_.adopter.untilDue(ring_.now()) : kBeat;
        const u64 pause = more ? kMillisecond : std::min(wanted, std::max(until_offer, kAskGapNs));
        co_await rest(pause);
        more = false;
        if (map_.shards == 0) continue;
        const u64 first = options_.first_ask_ns.value_or(map_.local ? 15 * kSecond : kMinute);
        const u64 again = options_.ask_again_ns ? options_.ask_again_ns : map_.local ? kMinute : 10 * kMinute;
        // A registry that has not taken the disk may be a new one, whose shards are empty and wait for a restore.
        if (!disk_.registered || !usable(disk_) || stopping_.isSet()) continue;
        if (disk_.adopter.untilDue(ring_.now()) == 0) {
            const BlockServiceId service = disk_.disk.info().service;
            co_await disk_.adopter.offer(ring_, cluster_, *disk_.store, service, stopping_);
        }
        if (!mayErase(disk_)) continue;
        Batches by_shard;
        const std::vector<BlockId> due = disk_.store->unsettled().toAsk(first, again, 16 * kFatesTogether);
        more = due.size() == 16 * kFatesTogether;
        for (const BlockId& id : due) addTo(by_shard, id, kFatesTogether);
        for (auto& [shard, batches] : by_shard) {
            if (shard >= map_.shards) { // without a shard's word nothing is erased
                static log::OncePerSecond often;
                if (often.allow())
                    log::warn(
                        "blocks of a shard that the cluster does not have are kept; after a restore, add that shard again "
                        "shard={}",
                        shard);
                continue;
            }
            const ShardId id{shard};
            for (auto& some : batches) co_await ask(id, std::move(some));
        }
    }
}

Task<> SweepWorker::ask(ShardId shard, std::vector<BlockId> blocks) {
    shard::Fate request{.service = disk_.disk.info().service, .blocks = blocks};
    const auto reply = co_await shards_.query(groupOf(shard), std::move(request));
    if (!reply || reply->fates.size() != blocks.size()) co_return;
    std::vector<BlockId> referenced, dead;
    for (std::size_t i = 0; i < blocks.size(); i++) {
        if (reply->fates[i] == shard::FateOf::kReferenced) referenced.push_back(blocks[i]);
        if (reply->fates[i] == shard::FateOf::kDead) dead.push_back(blocks[i]);
    }
    (void)co_await disk_.store->unsettled().settle(std::move(referenced));
    std::erase_if(dead, [&](const BlockId& id) { return disk_.adopter.holds(id, ring_.now()); });
    auto over = co_await disk_.store->unsettled().unclaimed(std::move(dead), options_.unclaimed_ns);
    if (!over || over->empty()) co_return;
    log::info("swept service={} shard={} blocks={}", disk_.disk.info().service.value, shard.value, over->size());
    (void)co_await disk_.store->erase(std::move(*over));
}

} // namespace skua::blocks
