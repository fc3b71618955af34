#include "blocks/work/scrub.h"

#include "blocks/work/parity.h"

namespace skua::blocks {

Task<> ScrubWorker::beginScrub() {
    auto job = disk_.store->io().run<ScrubState>(Access::kRead, [&] { return loadScrubState(disk_.disk.dir()); });
    const auto loaded = co_await std::move(job);
    if (loaded) state_ = *loaded;
    ring_.spawn(lookForMissing());
    co_await scrub();
}

// Each disk is read once in scrub_ns, one block at a time, at an even pace. It continues where it was before a restart.
Task<> ScrubWorker::scrub() {
    ScrubState saved = state_;
    u64 recheck_at = 0, save_at = ring_.now().value + options_.save_scrub_ns, read_at = 0;
    while (!stopping_.isSet()) {
        if (ring_.now().value >= recheck_at) {
            recheck_at = ring_.now().value + options_.recheck_ns;
            co_await reportMarked();
            co_await recheck();
        }
        if (ring_.now().value >= read_at) {
            const u64 pace = paceOf();
            // Time that a read takes is part of the pace; what was missed for long is not caught up with all at once.
            read_at = std::max(read_at, ring_.now().value - std::min(ring_.now().value, kCatchUp)) + pace;
            co_await scrubNext();
        }
        if (ring_.now().value >= save_at && !(saved == state_) && disk_.store->health().present()) {
            save_at = ring_.now().value + options_.save_scrub_ns;
            saved = state_;
            auto job = disk_.store->io().run(Access::kWrite, [&] { return saveScrubState(disk_.disk.dir(), saved); });
            const auto done = co_await std::move(job);
            if (!done) log::warn("progress of the scrub not saved dir={} error=\"{}\"", disk_.disk.dir(), done.error().message());
        }
        const u64 now = ring_.now().value, next = std::min(read_at, recheck_at);
        const u64 pause = next > now ? next - now : 0;
        co_await rest(std::max(pause, 10 * kMillisecond));
    }
}

// Between two blocks of a disk. Some of the time is kept for restarts and busy days.
u64 ScrubWorker::paceOf() const {
    const u64 blocks = std::max<u64>(service_.infoOf(disk_).blocks, 1);
    return std::min(kMinute, options_.scrub_ns / 5 * 4 / blocks);
}

Task<> ScrubWorker::scrubNext() {
    const auto part = co_await disk_.store->index().list(state_.read, 1);
    if (!part) co_return;
    state_.read = part->empty() ? BlockId{} : part->front().id;
    if (part->empty()) co_return;
    const BlockId id = part->front().id;
    co_await disk_.background.turn();
    const auto good = co_await disk_.store->reader().verify(id);
    disk_.background.done();
    if (!good || *good || !usable(disk_)) co_return;
    std::vector<BlockId> one{id};
    (void)co_await reportBad(disk_.disk.info().service, std::move(one));
}

// The shards hear of all blocks that are marked bad, thousands at a time: these are repaired at once.
Task<> ScrubWorker::reportMarked() {
    std::erase_if(marked_, [&](const auto& one) { return !disk_.store->catalog().bad().contains(one.first); });
    if (!usable(disk_) || map_.shards == 0) co_return;
    Batches by_shard;
    for (const BlockId& id : disk_.store->catalog().bad())
        if (!marked_[id].told) addTo(by_shard, id, kMaxIdsPerMessage);
    for (const auto& [shard, batches] : by_shard)
        for (const auto& some : batches) {
            if (stopping_.isSet()) break;
            const auto told = co_await reportBad(disk_.disk.info().service, some);
            if (!told) break; // again at the next look
            for (const BlockId& id : some) marked_[id].told = true;
        }
}

// A block that is marked bad may have become readable. One of those whose turn it is; each less and less often, since a disk may
// need many seconds for a sector that it cannot read.
Task<> ScrubWorker::recheck() {
    const Monotonic now = ring_.now();
    const auto due = std::ranges::find_if(marked_, [&](const auto& one) { return one.second.at <= now; });
    if (due == marked_.end()) co_return;
    const BlockId id = due->first;
    (void)co_await disk_.store->reader().verify(id);
    Again& again = marked_[id];
    again.wait_ns = std::clamp(2 * again.wait_ns, options_.recheck_ns, kDay);
    again.at = Monotonic{ring_.now().value + again.wait_ns};
}

Task<Result<>> ScrubWorker::reportBad(BlockServiceId service, std::vector<BlockId> blocks) {
    shard::ReportBad report{.service = service, .blocks = std::move(blocks)};
    const GroupId shard = groupOf(report.blocks.front().content.shard());
    const auto told = co_await shards_.mutate(shard, std::move(report));
    if (!told) log::warn("bad blocks not reported service={} error=\"{}\"", service.value, told.error().message());
    CO_TRY_OK(told);
    co_return Ok{};
}

// A disk does not know which blocks it has lost: files were removed, or an old copy of it was restored. The shards know which
// ones it should have, and are asked about all of them once in scrub_ns, a few contents at a time.
Task<> ScrubWorker::lookForMissing() {
    constexpr u32 kContentsTogether = 16;
    while (!stopping_.isSet()) {
        if (map_.shards == 0 || !usable(disk_)) {
            co_await rest(kSecond);
            continue;
        }
        if (state_.shard >= map_.shards) state_.shard = 0, state_.asked = {};
        const ShardId shard{static_cast<u16>(state_.shard)};
        const u64 missing = missing_;
        const auto end = co_await reportMissingAfter(shard, state_.asked, kContentsTogether, /*with_parity=*/true);
        if (end && *end) state_.shard++, state_.asked = {};
        if (missing != missing_) {
            // Others are probably missing, too. And an old copy has blocks that no file needs any more.
            co_await reportMissing();
            if (!disk_.store->index().lostRows()) (void)co_await disk_.store->unsettled().unsettleAll();
            disk_.adopter.begin(*disk_.store, ring_.now());
        }
        // The disks of a server together ask once a minute, or as often as their blocks and the shards need.
        const u64 asks = service_.infoOf(disk_).blocks / kContentsTogether + map_.shards;
        const u64 pause = std::min(service_.disks().size() * kMinute, options_.scrub_ns / 5 * 4 / asks);
        co_await rest(std::max(pause, 10 * kMillisecond));
    }
}

// All that a disk misses, at once.
Task<> ScrubWorker::reportMissing() {
    constexpr u32 kContentsTogether = 256;
    while (!stopping_.isSet() && (map_.shards == 0 || !usable(disk_))) { co_await rest(kSecond); }
    for (ShardId id{0}; mayAsk(id); id.value++) {
        ContentId after;
        for (bool end = false; !end && !stopping_.isSet();) {
            const auto told = co_await reportMissingAfter(id, after, kContentsTogether, /*with_parity=*/false);
            end = told && *told;
            if (!told) co_await rest(kSecond);
        }
    }
}

// Of the next contents that a shard has on this disk. True: there are no more. An error passes: the same again.
Task<Result<bool>> ScrubWorker::reportMissingAfter(ShardId shard, ContentId& after, u32 contents, bool with_parity) {
    shard::ServiceContents ask{.service = disk_.disk.info().service, .after = after, .limit = contents};
    CO_TRY(const auto found, co_await shards_.query(groupOf(shard), ask));
    for (const ContentId content : found.contents) {
        const auto told = co_await reportMissingOf(content, with_parity);
        if (!told && passing(told.code())) co_return told.error();
        after = content;
    }
    co_return found.end;
}

// The search for missing blocks waits for these checks only if very many are due.
Task<> ScrubWorker::queueUnchecked(ContentId content, const std::vector<SpanRecord>& spans) {
    constexpr std::size_t kMostUnchecked = 1024;
    while (unchecked_.size() >= kMostUnchecked && !stopping_.isSet()) { co_await rest(kSecond); }
    for (const SpanRecord& span : spans) {
        if (span.repeats || !needsParityCheck(disk_, span) || span.blocks[0].service != disk_.disk.info().service) continue;
        unchecked_.emplace_back(content, span);
        if (unchecked_.size() == 1) ring_.spawn(checkUnchecked());
    }
}

// A span that cannot be checked now gets its turn in the next pass.
Task<> ScrubWorker::checkUnchecked() {
    for (; !unchecked_.empty() && !stopping_.isSet(); unchecked_.pop_front()) {
        const ContentId content = unchecked_.front().first;
        const SpanRecord& span = unchecked_.front().second;
        const auto checked = co_await checkParity(service_, cluster_, content, span);
        if (!checked && checked.code() != Code::NotFound && !passing(checked.code()))
            log::warn("parity not checked content={} offset={} error=\"{}\"", content.value, span.offset,
                      checked.error().message());
        co_await rest(paceOf());
    }
}

Task<Result<>> ScrubWorker::reportMissingOf(ContentId content, bool with_parity) {
    const BlockServiceId service = disk_.disk.info().service;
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
                const auto entry = disk_.store->catalog().find(block.id);
                if (!entry || entry->bad) missing.push_back(block.id);
            }
        }
        more = spans->more && !spans->spans.empty();
        if (missing.empty() && with_parity) co_await queueUnchecked(content, spans->spans);
        if (missing.empty()) continue;
        missing_ += missing.size();
        log::warn("missing blocks service={} content={} blocks={}", service.value, content.value, missing.size());
        CO_TRY_OK(co_await reportBad(service, std::move(missing)));
    }
    co_return Ok{};
}

} // namespace skua::blocks
