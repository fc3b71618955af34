#include "blocks/work/rebalance.h"

#include "core/data/geometry.h"

namespace skua::blocks {

namespace {

constexpr u64 kLocalLookNs = 2 * kSecond, kLookNs = 15 * kSecond;  // between looks at how full the disks are
constexpr u64 kLocalIdleNs = 10 * kSecond, kIdleNs = 10 * kMinute; // after no shard had a block that may move; then longer
constexpr u64 kSearchGapNs = 100 * kMillisecond;                   // while a shard looks for one

template <class Fills>
auto* fillOf(Fills& fills, BlockServiceId disk) {
    const auto at = std::ranges::lower_bound(fills, disk, {}, &Fill::disk);
    return at != fills.end() && at->disk == disk ? &*at : nullptr;
}

} // namespace

// How full all disks are, and what ours want of others.
Task<> RebalanceWorker::lookAtFills() {
    fillsAt_ = Monotonic{ring_.now().value + (map_.local ? kLocalLookNs : kLookNs)};
    const bool told = co_await cluster_.askHints();
    if (!told) co_return;
    std::vector<Fill> fills; // in the order of the ids
    for (const registry::DiskHint& hint : cluster_.hints())
        if (const auto* row = registry::rowWithId(map_.disks, hint.id);
            row && hint.up && row->state <= registry::DiskState::kReadOnly)
            fills.push_back({row->id, hint.used, row->capacity, row->disk_class});
    for (const auto& disk : service_.disks()) // the registry knows only what it was a second ago
        if (Fill* fill = fillOf(fills, disk->disk.info().service)) fill->used = service_.infoOf(*disk).used;
    if (!want(fills)) co_return;
    shard::GetMoves about; // what has moved away: it is still there for a while
    for (ShardId id{0}; mayAsk(id); id.value++) {
        const auto moves = co_await shards_.query(groupOf(id), about);
        if (!moves) continue;
        for (const shard::MoveRest& rest : moves->rest)
            if (Fill* fill = fillOf(fills, rest.service)) fill->used -= std::min(fill->used, rest.bytes);
    }
    (void)want(fills);
}

// True: one of our disks wants blocks.
bool RebalanceWorker::want(const std::vector<Fill>& fills) {
    const std::vector<Fill> fullest = fullestOf(fills);
    for (Balancing& b : balancing_) {
        const BlockServiceId id = b.served.disk.info().service;
        const Fill* own = fillOf(fills, id);
        b.wanted = own && usable(b.served) ? wantedBy(*own, fullest, b.filling()) : Wanted{};
        if (own) b.percent = static_cast<u32>(own->share() * 100);
    }
    return std::ranges::any_of(balancing_, &Balancing::filling);
}

std::vector<shard::MoveTaker> RebalanceWorker::moveTakers() const {
    std::vector<shard::MoveTaker> able;
    for (const shard::RepairTaker& taker : repair_.takers())
        for (const Balancing& b : balancing_)
            if (b.served.disk.info().service == taker.service && b.wanted.bytes > 0 && b.next <= ring_.now())
                able.push_back({taker.service, b.percent, taker.most, b.wanted.from});
    return able;
}

Task<bool> RebalanceWorker::rebalance() {
    if (std::ranges::all_of(balancing_, [this](const Balancing& b) { return ring_.now() < b.next; })) co_return false;
    if (ring_.now() >= fillsAt_) co_await lookAtFills();
    bool any = false, more = false, asked = false;
    for (u32 i = 0; i < map_.shards && !stopping_.isSet(); i++) {
        shard::TakeMoves ask{.takers = moveTakers()};
        if (ask.takers.empty()) co_return any;
        asked = true;
        const ShardId id{static_cast<u16>(nextMoved_++ % map_.shards)};
        // An error: its leader is away, or runs an earlier release, which moves nothing.
        const auto given = co_await shards_.query(groupOf(id), std::move(ask));
        if (!given) continue;
        more = more || given->more;
        any = any || !given->moves.empty();
        for (const shard::Repair& task : given->moves) {
            const u64 length = geometry::blockLength(task.span.geometry, task.span.length);
            for (Balancing& b : balancing_)
                if (b.served.disk.info().service == task.to) b.wanted.bytes -= std::min(b.wanted.bytes, length);
            repair_.begin(task);
        }
    }
    if (any) idle_ = 0;
    if (any || !asked) co_return any;
    if (more) {
        co_await rest(kSearchGapNs);
        co_return true;
    }
    idle_ = std::clamp(2 * idle_, map_.local ? kLocalIdleNs : kIdleNs, map_.local ? kMinute : kDay);
    for (Balancing& b : balancing_) b.next = Monotonic{ring_.now().value + idle_};
    co_return false;
}

} // namespace skua::blocks
