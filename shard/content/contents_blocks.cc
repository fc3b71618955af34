// Blocks from the services' side: what became of them, which are bad, which are to be erased.
#include <algorithm>
#include <set>
#include "core/base/probe.h"
#include "raft/replica/backup.h"
#include "shard/content/block_search.h"
#include "shard/content/contents.h"
#include "shard/content/reservations.h"
#include "shard/content/span_rows.h"
#include "shard/names/expiry.h"
#include "shard/space/totals.h"

namespace skua::shard::contents {
namespace {

using BlocksByContent = std::map<ContentId, std::set<BlockId>>;

BlocksByContent group(const ShardConfig& config, const std::vector<BlockId>& blocks) {
    BlocksByContent by;
    for (const BlockId& b : blocks)
        if (isHere(config, b.content)) by[b.content].insert(b);
    return by;
}

} // namespace

void addGarbage(Context& ctx, const std::vector<BlockRef>& blocks) {
    i64 added = 0;
    for (const BlockRef& b : blocks) {
        if (b.service.value == 0) continue;
        Garbage::put(ctx.rows, {b.service, b.id}, {});
        added++;
    }
    totals::add(ctx, {.garbage_blocks = added});
}

void dropGarbage(Context& ctx, BlockServiceId service) {
    const std::size_t gone = eraseRows<Garbage>(ctx.rows, ServicePrefix{service}, kMostGarbage);
    totals::add(ctx, {.garbage_blocks = -static_cast<i64>(gone)});
    if (gone == kMostGarbage) expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kRetiredService, service.value);
}

// Rule 4 of "Exactly once": while the reservation lives its blocks may still be committed. When its row is
// gone they cannot be, and what is referenced then is so by span rows or by rows of replaced blocks.
Result<std::vector<FateOf>> fates(const Reading& r, BlockServiceId service, const std::vector<BlockId>& blocks) {
    if (blocks.size() > kMostGarbage) return Error(Code::Invalid, "at most 4096 blocks in one question");
    const CounterRow counters = Counters::get(r.rows, {}).value_or(CounterRow{});
    std::map<ReservationId, bool> alive;
    // One that this shard has not given yet is nobody's to judge; neither is another shard's content.
    const auto kept = [&](const BlockId& b) {
        auto [at, unknown] = alive.try_emplace(b.reservation);
        if (unknown) at->second = reservations::isToCome(counters, b.reservation) || Reservations::has(r.rows, {b.reservation});
        return at->second || !isHere(r.config, b.content);
    };
    std::vector<BlockId> others; // a long file that is being written has many spans, and need not be looked through
    std::ranges::copy_if(blocks, std::back_inserter(others), [&](const BlockId& b) { return !kept(b); });
    std::set<BlockId> referenced;
    for (const auto& [content, wanted] : group(r.config, others)) {
        findBlocks(r.rows, service, content, wanted, [&](const SpanRecord&, const BlockId& id) { referenced.insert(id); });
        forEachRow<Replaced>(r.rows, ContentPrefix{content}, [&](const ReplacedKey&, const ReplacedRow& row) {
            for (const BlockRef& b : row.blocks)
                if (b.service == service && wanted.contains(b.id)) {
                    PROBE("the sweep asks for a block that was replaced lately");
                    referenced.insert(b.id);
                }
        });
    }
    std::vector<FateOf> out;
    out.reserve(blocks.size());
    for (const BlockId& b : blocks) {
        if (kept(b)) out.push_back(FateOf::kKeep);
        else out.push_back(referenced.contains(b) ? FateOf::kReferenced : FateOf::kDead);
    }
    return out;
}

void reportBad(Context& ctx, BlockServiceId service, const std::vector<BlockId>& blocks) {
    // After a restore a disk knows which blocks it has erased since the backup: then it is no hearsay.
    const bool known = ctx.server && raft::restoredLately(ctx.rows, ctx.now.age);
    for (const auto& [content, wanted] : group(ctx.config, blocks)) {
        std::map<u64, SpanRecord> spans;
        findBlocks(ctx.rows, service, content, wanted, [&](const SpanRecord& s, const BlockId&) { spans.emplace(s.offset, s); });
        SpanRowsOf rows(ctx, content);
        for (auto& [offset, span] : spans) {
            std::vector<BlockRef> marked = span.blocks;
            u32 good = 0;
            for (const BlockRef& b : span.blocks) good += b.service.value != 0 && !b.bad;
            // Who reports may be wrong: what the content can be read from at all is not given up by hearsay.
            for (BlockRef& b : marked)
                if (b.service == service && wanted.contains(b.id) && !b.bad && (known || good > span.geometry.data)) {
                    b.bad = true;
                    good--;
                }
            rows.setBlocks(span, marked);
        }
        rows.finish();
    }
}

} // namespace skua::shard::contents
