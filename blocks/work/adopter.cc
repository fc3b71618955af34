#include "blocks/work/adopter.h"

#include <algorithm>
#include <map>
#include <span>
#include "blocks/work/cluster.h"
#include "core/base/log.h"

namespace skua::blocks {
namespace {

constexpr u64 kShortestOfferPause = 500 * kMillisecond, kLongestOfferPause = 10 * kMinute;
constexpr u64 kHeldForAdoption = 30 * kDay;

Task<std::vector<BlockServiceId>> silentDisks(Cluster& cluster) {
    const bool told = co_await cluster.askHints();
    std::vector<BlockServiceId> silent;
    if (!told) co_return silent;
    for (const registry::DiskHint& disk : cluster.hints())
        if (!disk.up) silent.push_back(disk.id);
    co_return silent;
}

} // namespace

void Adopter::begin(Store& store, Monotonic now) {
    waiting_ = store.unsettled().all();
    std::ranges::sort(waiting_); // so that a shard reads the spans of a content once
    begun_ = next_ = now;
}

bool Adopter::holds(const BlockId& id, Monotonic now) const {
    return now.value < begun_.value + kHeldForAdoption && std::ranges::binary_search(waiting_, id);
}

Task<> Adopter::offer(Clock& clock, Cluster& cluster, Store& store, BlockServiceId service, const Event& stopping) {
    const Monotonic started = clock.now();
    std::map<ShardId, std::vector<BlockId>> by_shard;
    for (const BlockId& id : std::exchange(waiting_, {})) by_shard[id.content.shard()].push_back(id);
    shard::OfferBlocks request;
    request.service = service;
    for (auto& [_, blocks] : by_shard) {
        bool answers = true;
        for (std::size_t from = 0; from < blocks.size() && !stopping.isSet(); from += shard::kMostOffered) {
            const auto some = std::span(blocks).subspan(from, std::min<std::size_t>(blocks.size() - from, shard::kMostOffered));
            request.blocks.clear();
            for (const BlockId& id : some)
                if (const auto entry = store.catalog().find(id); entry && !entry->bad)
                    request.blocks.push_back({id, entry->length, entry->sum});
            if (request.blocks.empty()) continue;
            Result<std::vector<BlockId>> again = Error(Code::Unavailable);
            if (answers && clock.now() >= silentUntil_) {
                silent_ = co_await silentDisks(cluster);
                silentUntil_ = {clock.now().value + kShortestOfferPause};
            }
            request.silent = silent_;
            if (answers) again = co_await offerSome(cluster.shards(), store, request);
            if (again) waiting_.insert(waiting_.end(), again->begin(), again->end());
            else if (again.code() == Code::Invalid) break; // the leader runs an earlier release
            else waiting_.insert(waiting_.end(), some.begin(), some.end());
            answers = again.has_value();
        }
    }
    std::ranges::sort(waiting_);
    // A round may take a tenth of the time, and the pauses grow with the time since the disk registered.
    const u64 now = clock.now().value;
    const u64 pause = std::max(10 * (now - started.value), (now - begun_.value) / 8);
    next_ = {now + std::clamp(pause, kShortestOfferPause, kLongestOfferPause)};
}

Task<Result<std::vector<BlockId>>> Adopter::offerSome(net::GroupCaller& caller, Store& store, shard::OfferBlocks offer) {
    const GroupId shard = groupOf(offer.blocks.front().id.content.shard());
    shard::AdoptBlocks adopt;
    adopt.service = offer.service;
    CO_TRY(auto reply, co_await caller.query(shard, std::move(offer)));
    // The shard's answer shows that they are not garbage now, but they may have been erased as garbage just before.
    for (const shard::Adoption& one : reply.wanted)
        if (store.catalog().find(one.block.id)) adopt.adoptions.push_back(one);
    if (adopt.adoptions.empty()) co_return std::move(reply.later);
    CO_TRY(const auto done, co_await caller.mutate(shard, adopt));
    if (!done.adopted.empty())
        log::info("adopted service={} shard={} blocks={}", adopt.service.value, numberOf(shard), done.adopted.size());
    for (const shard::Adoption& one : adopt.adoptions)
        if (std::ranges::find(done.adopted, one.block.id) == done.adopted.end()) reply.later.push_back(one.block.id);
    co_return std::move(reply.later);
}

} // namespace skua::blocks
