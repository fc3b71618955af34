// Bytes at rest: whether the blocks of each disk are still what was written, and what the shards hear of those that are not.
#include <algorithm>
#include "blocks/work/membership.h"
#include "core/base/log.h"
#include "shard/messages.h"

namespace skua::blocks {
namespace {

constexpr u64 kCatchUp = 10 * kSecond;

bool passes(Code code) { return code == Code::Unavailable || code == Code::Busy || code == Code::OutcomeUnknown; }

} // namespace

Task<> Membership::beginScrub(std::size_t disk) {
    Served& d = *service_.disks()[disk];
    ScrubState state;
    auto job = d.store->io().run(Access::kRead, [&] {
        state = loadScrubState(d.disk.dir());
        return Ok{};
    });
    (void)co_await std::move(job);
    scrubs_[disk] = state;
    ring_.spawn(lookForMissing(disk));
    co_return co_await scrub(disk);
}

// Each disk is read once in scrub_ns, one block at a time, at an even pace. It continues where it was before a restart.
Task<> Membership::scrub(std::size_t disk) {
    Served& d = *service_.disks()[disk];
    ScrubState saved = scrubs_[disk];
    Marked marked;
    u64 recheck_at = 0, save_at = ring_.now().value + options_.save_scrub_ns, read_at = 0;
    while (!stopping_.isSet()) {
        if (ring_.now().value >= recheck_at) {
            recheck_at = ring_.now().value + options_.recheck_ns;
            co_await reportMarked(disk, marked);
            co_await recheck(disk, marked);
        }
        if (ring_.now().value >= read_at) {
            const u64 pace = paceOf(disk);
            // Time that a read takes is part of the pace; what was missed for long is not caught up with all at once.
            read_at = std::max(read_at, ring_.now().value - std::min(ring_.now().value, kCatchUp)) + pace;
            co_await scrubNext(disk);
        }
        if (ring_.now().value >= save_at && !(saved == scrubs_[disk]) && d.store->present()) {
            save_at = ring_.now().value + options_.save_scrub_ns;
            saved = scrubs_[disk];
            auto job = d.store->io().run(Access::kWrite, [&] { return saveScrubState(d.disk.dir(), saved); });
            const auto done = co_await std::move(job);
            if (!done) log::warn("progress of the scrub not saved dir={} error=\"{}\"", d.disk.dir(), done.error().message());
        }
        const u64 now = ring_.now().value, next = std::min(read_at, recheck_at);
        const u64 pause = next > now ? next - now : 0;
        co_await rest(std::max(pause, 10 * kMillisecond));
    }
    co_return Ok{};
}

// Between two blocks of a disk. Some of the time is kept for restarts and busy days.
u64 Membership::paceOf(std::size_t disk) const {
    const u64 blocks = std::max<u64>(service_.infoOf(*service_.disks()[disk]).blocks, 1);
    return std::min(kMinute, options_.scrub_ns / 5 * 4 / blocks);
}

Task<> Membership::scrubNext(std::size_t disk) {
    Served& d = *service_.disks()[disk];
    const auto part = co_await d.store->list(scrubs_[disk].read, 1);
    if (!part) co_return Ok{};
    scrubs_[disk].read = part->empty() ? BlockId{} : part->front().id;
    if (part->empty()) co_return Ok{};
    const BlockId id = part->front().id;
    co_await d.background.turn();
    const auto good = co_await d.store->verify(id);
    d.background.done();
    if (!good || *good || !usable(disk)) co_return Ok{};
    std::vector<BlockId> one{id};
    (void)co_await reportBad(d.disk.info().service, std::move(one));
    co_return Ok{};
}

// The shards hear of all blocks that are marked bad, thousands at a time: these are repaired at once.
Task<> Membership::reportMarked(std::size_t disk, Marked& marked) {
    const Served& d = *service_.disks()[disk];
    std::erase_if(marked, [&](const auto& one) { return !d.store->bad().contains(one.first); });
    if (!usable(disk) || map_.shards == 0) co_return Ok{};
    std::map<u16, std::vector<BlockId>> by_shard;
    for (const BlockId& id : d.store->bad())
        if (!marked[id].told) by_shard[id.content.shard().value].push_back(id);
    for (const auto& [shard, blocks] : by_shard)
        for (std::size_t from = 0; from < blocks.size() && !stopping_.isSet(); from += kMaxIdsPerMessage) {
            const std::size_t end = std::min<std::size_t>(blocks.size(), from + kMaxIdsPerMessage);
            std::vector<BlockId> some(blocks.begin() + static_cast<std::ptrdiff_t>(from),
                                      blocks.begin() + static_cast<std::ptrdiff_t>(end));
            const auto told = co_await reportBad(d.disk.info().service, some);
            if (!told) break; // again at the next look
            for (const BlockId& id : some) marked[id].told = true;
        }
    co_return Ok{};
}

// A block that is marked bad may have become readable. One of those whose turn it is; each less and less often, since a disk may
// need many seconds for a sector that it cannot read.
Task<> Membership::recheck(std::size_t disk, Marked& marked) {
    const Served& d = *service_.disks()[disk];
    const Monotonic now = ring_.now();
    const auto due = std::ranges::find_if(marked, [&](const auto& one) { return one.second.at <= now; });
    if (due == marked.end()) co_return Ok{};
    const BlockId id = due->first;
    (void)co_await d.store->verify(id);
    Again& again = marked[id];
    again.wait_ns = std::clamp(2 * again.wait_ns, options_.recheck_ns, kDay);
    again.at = Monotonic{ring_.now().value + again.wait_ns};
    co_return Ok{};
}

Task<Result<>> Membership::reportBad(BlockServiceId service, std::vector<BlockId> blocks) {
    shard::ReportBad report;
    report.service = service;
    report.blocks = std::move(blocks);
    const GroupId shard = groupOf(report.blocks.front().content.shard());
    const auto told = co_await shards_.mutate(shard, std::move(report));
    if (!told) log::warn("bad blocks not reported service={} error=\"{}\"", service.value, told.error().message());
    CO_TRY_OK(told);
    co_return Ok{};
}

// A disk does not know which blocks it has lost: files were removed, or an old copy of it was restored. The shards know which
// ones it should have, and are asked about all of them once in scrub_ns, a few contents at a time.
Task<> Membership::lookForMissing(std::size_t disk) {
    constexpr u32 kContentsTogether = 16;
    Served& d = *service_.disks()[disk];
    while (!stopping_.isSet()) {
        if (map_.shards == 0 || !usable(disk)) {
            co_await rest(kSecond);
            continue;
        }
        ScrubState& at = scrubs_[disk];
        if (at.shard >= map_.shards) at.shard = 0, at.asked = {};
        const ShardId shard{static_cast<u16>(at.shard)};
        const u64 missing = missing_;
        const auto end = co_await reportMissingAfter(disk, shard, at.asked, kContentsTogether);
        if (end && *end) at.shard++, at.asked = {};
        if (missing != missing_) {
            // Others are probably missing, too. And an old copy has blocks that no file needs any more.
            co_await reportMissing(disk);
            if (!d.store->lostRows()) (void)co_await d.store->unsettleAll();
            d.adopter.begin(*d.store, ring_.now());
        }
        const u64 pause = std::min(kMinute, kContentsTogether * paceOf(disk));
        co_await rest(std::max(pause, 10 * kMillisecond));
    }
    co_return Ok{};
}

// All that a disk misses, at once.
Task<> Membership::reportMissing(std::size_t disk) {
    constexpr u32 kContentsTogether = 256;
    while (!stopping_.isSet() && (map_.shards == 0 || !usable(disk))) { co_await rest(kSecond); }
    for (u32 shard = 0; shard < map_.shards && !stopping_.isSet(); shard++) {
        ContentId after;
        for (bool end = false; !end && !stopping_.isSet();) {
            const ShardId id{static_cast<u16>(shard)};
            const auto told = co_await reportMissingAfter(disk, id, after, kContentsTogether);
            end = told && *told;
            if (!told) co_await rest(kSecond);
        }
    }
    co_return Ok{};
}

// Of the next contents that a shard has on this disk. True: there are no more. An error passes: the same again.
Task<Result<bool>> Membership::reportMissingAfter(std::size_t disk, ShardId shard, ContentId& after, u32 contents) {
    shard::ServiceContents ask;
    ask.service = service_.disks()[disk]->disk.info().service;
    ask.after = after;
    ask.limit = contents;
    CO_TRY(const auto found, co_await shards_.query(groupOf(shard), ask));
    for (const ContentId content : found.contents) {
        const auto told = co_await reportMissingOf(disk, content);
        if (!told && passes(told.code())) co_return told.error();
        after = content;
    }
    co_return found.end;
}

Task<Result<>> Membership::reportMissingOf(std::size_t disk, ContentId content) {
    const Served& d = *service_.disks()[disk];
    const BlockServiceId service = d.disk.info().service;
    shard::Spans ask;
    ask.content = content;
    ask.limit = 64;
    for (bool more = true; more;) {
        const auto spans = co_await shards_.query(groupOf(content.shard()), ask);
        if (spans.code() == Code::Stale) break; // it is gone by now
        CO_TRY_OK(spans);
        std::vector<BlockId> missing;
        for (const SpanRecord& span : spans->spans) {
            ask.from = span.end();
            if (span.repeats) continue;
            for (const BlockRef& block : span.blocks) {
                if (block.service != service || block.bad) continue;
                const Store::Entry* entry = d.store->find(block.id);
                if (!entry || entry->bad) missing.push_back(block.id);
            }
        }
        more = spans->more && !spans->spans.empty();
        if (missing.empty()) continue;
        missing_ += missing.size();
        log::warn("missing blocks service={} content={} blocks={}", service.value, content.value, missing.size());
        CO_TRY_OK(co_await reportBad(service, std::move(missing)));
    }
    co_return Ok{};
}

} // namespace skua::blocks
