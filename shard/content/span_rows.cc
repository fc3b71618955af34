#include "shard/content/span_rows.h"

#include <algorithm>
#include "shard/content/contents.h"
#include "shard/names/expiry.h"
#include "shard/snapshots/kept_spans.h"

namespace skua::shard {

void SpanRowsOf::finish() {
    for (const auto& [service, difference] : counts_.all()) {
        if (difference == 0) continue;
        const OnServiceKey key{service, content_};
        const auto row = OnServices::get(ctx_.rows, key);
        const i64 blocks = (row ? row->blocks : 0) + difference;
        if (blocks > 0) OnServices::put(ctx_.rows, key, {static_cast<u32>(blocks)});
        else OnServices::erase(ctx_.rows, key);
    }
}

void SpanRowsOf::setBlocks(const SpanRecord& s, const std::vector<BlockRef>& blocks, bool checked) {
    std::vector<SpanRecord> all = s.partial() ? rowsOfBlocks(ctx_.rows, content_, s) : std::vector{s};
    if (auto kept = snapshots::keptSpanOf(ctx_.rows, content_, s)) all.push_back(std::move(*kept));
    for (SpanRecord& row : all) {
        erase(row);
        row.blocks = blocks;
        row.checked = row.checked || checked;
        put(row);
    }
}

std::vector<SpanRecord> rowsOfBlocks(const store::Reader& rows, ContentId content, const SpanRecord& s) {
    std::vector<SpanRecord> found;
    const auto visit = [&](const SpanKey&, const SpanRecord& row) {
        if (row.sameBlocks(s)) found.push_back(row);
        return row.end() < s.origin() + s.length;
    };
    SpanRows::scan(rows, ContentPrefix{content}, visit, SpanKey{content, s.origin()});
    return found;
}

void deferErasure(Context& ctx, ContentId content, const std::vector<BlockRef>& blocks, u64 bytes) {
    if (blocks.empty()) return;
    constexpr std::size_t kPerRow = 128;
    Wall since = ctx.now.wall;
    // Deletions of snapshots may come several times with one wall time.
    while (ctx.now.has(Feature::kSnapshots) && Replaced::has(ctx.rows, {content, since, 0})) since.value++;
    if (!ctx.now.has(Feature::kEdits)) bytes = 0;
    else
        ReplacedTotal::put(ctx.rows, {},
                           {ReplacedTotal::get(ctx.rows, {}).value_or(ReplacedTotalRow{}).bytes + bytes, ctx.now.age});
    u32 part = 0;
    for (std::size_t i = 0; i < blocks.size(); i += kPerRow) {
        const std::size_t end = std::min(blocks.size(), i + kPerRow);
        Replaced::put(ctx.rows, {content, since, part++},
                      {{blocks.begin() + static_cast<i64>(i), blocks.begin() + static_cast<i64>(end)}, i == 0 ? bytes : 0});
    }
    expiry::file(ctx, Due::at(Age{ctx.now.age.value + kSafeAge}), ExpiryKind::kReplacedSpan, content.value, since.value);
}

namespace contents {
namespace {

// The first span that begins in [from, to].
std::optional<SpanRecord> firstIn(const store::Reader& rows, ContentId content, u64 from, u64 to) {
    std::optional<SpanRecord> found;
    SpanRows::scan(
        rows, ContentPrefix{content},
        [&](const SpanKey& key, const SpanRecord& s) {
            if (key.offset <= to) found = s;
            return false;
        },
        SpanKey{content, from});
    return found;
}

} // namespace

std::optional<SpanRecord> spanAt(const store::Reader& rows, ContentId content, u64 offset) {
    // Rows can be found only forwards. Go back in growing steps until some span begins before or at `offset`.
    std::optional<SpanRecord> best;
    for (u64 back = 1u << 16; !best; back = back > (u64{1} << 60) ? back : back * 4) {
        const u64 from = offset > back ? offset - back : 0;
        best = firstIn(rows, content, from, offset);
        if (!best && from == 0) return std::nullopt;
    }
    // Then halve, towards the last one that does. Spans do not overlap, so one that reaches beyond `offset` is that one.
    for (u64 high = offset; best->offset < high && best->end() <= offset;) {
        const u64 low = best->offset + 1, middle = low + (high - low) / 2;
        if (auto later = firstIn(rows, content, middle, high)) best = std::move(later);
        else high = middle - 1;
    }
    if (best->end() <= offset) return std::nullopt;
    return best;
}

bool readSpans(const store::Reader& rows, ContentId content, u64 from, u32 limit, std::vector<SpanRecord>& to) {
    const auto first = spanAt(rows, content, from);
    if (!first) return false;
    bool more = false;
    u64 next = first->offset;
    const auto take = [&](const SpanKey&, const SpanRecord& s) {
        if (s.offset != next) return false; // a dying content: nothing may look like a hole
        more = to.size() == limit;
        if (!more) to.push_back(s);
        next = s.end();
        return !more;
    };
    SpanRows::scan(rows, ContentPrefix{content}, take, SpanKey{content, first->offset});
    return more;
}

Generation generationOf(const store::Reader& rows, ContentId content) {
    const auto row = Edited::get(rows, {content});
    return row ? row->generation : kFirstGeneration;
}

void expireReplaced(Context& ctx, ContentId content, Wall since) {
    constexpr std::size_t kRowsPerStep = 4;
    const auto found = collectRows<Replaced>(ctx.rows, ReplacedPrefix{content, since}, {.most = kRowsPerStep});
    for (const auto& [at, row] : found) {
        Replaced::erase(ctx.rows, at);
        addGarbage(ctx, row.blocks);
        if (auto total = ReplacedTotal::get(ctx.rows, {}))
            ReplacedTotal::put(ctx.rows, {}, {total->bytes - row.bytes, total->last});
    }
    if (found.size() == kRowsPerStep)
        expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kReplacedSpan, content.value, since.value);
}

} // namespace contents

} // namespace skua::shard
