#include "blocks/work/repair.h"

#include "blocks/work/parity.h"
#include "blocks/work/rebalance.h"
#include "core/data/fingerprint.h"
#include "core/data/geometry.h"

namespace skua::blocks {

namespace {

constexpr u32 kTogether = 4;                             // blocks that a disk writes at a time
constexpr u64 kLeastRoom = 2 * u64{kMaxBlock};           // else the disk is left to clients
constexpr u64 kSilentNs = kSecond, kSilentFor = kMinute; // of a shard without a leader: the others are not to wait for it
constexpr u32 kPerReservation = 10'000;                  // blocks; a shard remembers each until the reservation ends
constexpr u64 kReservationNs = 20 * kMinute;             // it ends an hour after its last use

// One parity block may be wrong, and the others right. So each try begins with another one.
void turnParity(std::vector<RebuildSource>& sources, const SpanRecord& span, u64 turn) {
    const auto sound = [&](const RebuildSource& s) { return s.index >= span.geometry.data && !span.blocks[s.index].bad; };
    const auto first = std::ranges::find_if(sources, sound), end = std::find_if_not(first, sources.end(), sound);
    if (first != end) std::rotate(first, first + static_cast<i64>(turn % static_cast<u64>(end - first)), end);
}

} // namespace

Task<> RepairWorker::repair(RebalanceWorker& rebalancer) {
    u64 eager = ~u64{0}; // the longest pause in ns; it doubles while there is nothing to do
    while (!stopping_.isSet()) {
        const u64 started = ring_.now().value;
        bool any = false;
        const std::vector<ShardId> shards = shardsWith(&registry::Work::repairs);
        for (const ShardId id : shards) {
            if (!mayAsk(id)) break;
            const bool some = co_await repairsOf(id);
            any = any || some;
        }
        if (any) eager = kAskGapNs;
        if (!any) any = co_await rebalancer.rebalance();
        if (any) continue;
        // After some work, more is likely: a shard offers only a part of its queue at a time, and its survey may still run.
        const u64 round = std::min(eager, std::max(map_.local ? kSecond : 3 * kSecond, shards.size() * kAskGapNs));
        eager = 2 * round;
        auto pause = workIsLikely_.wait(ring_, leftOf(round, started));
        const bool likely = co_await pause;
        workIsLikely_.reset();
        if (likely) eager = kAskGapNs;
    }
}

std::vector<shard::RepairTaker> RepairWorker::takers() {
    std::vector<shard::RepairTaker> able;
    const u64 now = ring_.now().value;
    for (const Repairing& r : repairing_) {
        const Served& d = r.served;
        if (!usable(d) || !d.takesBlocks() || d.store->space().freeBytes() < kLeastRoom || now < r.next.value) continue;
        const u32 most = d.background.clientsAreHere() ? 1 : kTogether;
        if (r.running < most) able.push_back({d.disk.info().service, most - r.running});
    }
    // A shard serves the first ones first, and only so many.
    if (!able.empty()) std::rotate(able.begin(), able.begin() + static_cast<i64>(turn_++ % able.size()), able.end());
    return able;
}

// True: there was something to do.
Task<bool> RepairWorker::repairsOf(ShardId shard) {
    shard::TakeRepairs ask{.takers = takers()};
    const auto soon = [this](const Repairing& r) { return r.running > 0 || r.next > ring_.now(); };
    while (ask.takers.empty() && std::ranges::any_of(repairing_, soon) && !stopping_.isSet()) {
        auto one = repaired_.wait(ring_, 20 * kMillisecond);
        (void)co_await one;
        ask.takers = takers();
    }
    if (ask.takers.empty() || ring_.now() < silentUntil_[shard]) co_return false;
    const u64 began = ring_.now().value;
    // An error: its leader is away, or runs an earlier release, which knows no repairs.
    const auto given = co_await shards_.query(groupOf(shard), std::move(ask));
    const u64 now = ring_.now().value;
    if (!given && now > began + kSilentNs) silentUntil_[shard] = {now + kSilentFor};
    if (!given) co_return false;
    for (const shard::Repair& task : given->repairs) begin(task);
    co_return !given->repairs.empty();
}

void RepairWorker::begin(const shard::Repair& task) {
    for (Repairing& r : repairing_)
        if (r.served.disk.info().service == task.to) {
            r.running++;
            ring_.spawn(repairOne(r, task));
        }
}

Task<> RepairWorker::repairOne(Repairing& r, shard::Repair task) {
    const u64 began = ring_.now().value;
    const auto done = co_await repairBlock(r.served, task);
    if (!done)
        log::warn("block not repaired content={} offset={} block={} service={} error=\"{}\"", task.content.value,
                  task.span.offset, task.index, task.to.value, done.error().message());
    const u64 length = geometry::blockLength(task.span.geometry, task.span.length);
    if (options_.repair_bytes_per_s) // counted from the beginning on
        r.next = Monotonic{std::max(r.next.value, began) + length * kSecond / options_.repair_bytes_per_s};
    r.running--;
    repaired_.pulse();
}

// An id that nobody else gives: counted under a reservation of this process.
Task<Result<BlockId>> RepairWorker::newBlock(ContentId content) {
    const u16 shard = content.shard().value;
    const auto fresh = [&] {
        const auto at = reserved_.find(shard);
        return at != reserved_.end() && at->second.used < kPerReservation &&
               ring_.now().value < at->second.since.value + kReservationNs;
    };
    if (!fresh()) {
        shard::ReserveIds ask{.count = 1};
        CO_TRY(const auto given, co_await shards_.mutate(groupOf(content.shard()), ask));
        if (!fresh()) reserved_[shard] = {given.reservation, ring_.now(), 0}; // another task may have been faster
    }
    Reserved& r = reserved_[shard];
    co_return BlockId{content, r.id, r.used++};
}

Task<Result<>> RepairWorker::repairBlock(const Served& d, const shard::Repair& task) {
    if (task.index >= task.span.blocks.size()) co_return Error(Code::Invalid, "no such block");
    const BlockRef& old = task.span.blocks[task.index];
    RebuildBlock make;
    CO_TRY(make.id, co_await newBlock(task.content));
    make.service = task.to;
    make.incarnation = d.disk.info().incarnation;
    make.index = task.index;
    make.data = task.span.geometry.data;
    make.parity = task.span.geometry.parity;
    make.length = geometry::blockLength(task.span.geometry, task.span.length);
    make.sum = old.sum;
    make.sources = cluster_.sourcesOf(task.span);
    if (!parityIsKnownRight(task.span)) turnParity(make.sources, task.span, randomFromKernel());
    const BlockId id = make.id;
    const auto made = co_await service_.rebuildHere(std::move(make), 0);
    // The sum of a parity block may be that of wrong bytes. The check corrects it for the next try.
    if (made.code() == Code::Corrupt && needsParityCheck(d, task.span))
        (void)co_await checkParity(service_, cluster_, task.content, task.span);
    CO_TRY(const Receipt receipt, made);

    shard::ReplaceBlock replace;
    replace.reservation = id.reservation;
    replace.content = task.content;
    replace.offset = task.span.offset;
    replace.index = task.index;
    replace.old_id = old.id;
    replace.block = {id, task.to, old.sum, false};
    replace.proof = {receipt.incarnation, receipt.mac};
    const GroupId shard = groupOf(task.content.shard());
    const auto told = co_await shards_.mutate(shard, replace);
    if (told) co_return Ok{};
    if (told.code() == Code::Expired) reserved_.erase(task.content.shard().value); // the next block gets another one
    // It may have been put in place, if only the answer was lost: then the shard keeps it.
    shard::AbandonBlocks abandon{.reservation = id.reservation, .content = task.content, .blocks = {replace.block}};
    (void)co_await shards_.mutate(shard, std::move(abandon));
    co_return told.error();
}

} // namespace skua::blocks
