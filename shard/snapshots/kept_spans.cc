#include "shard/snapshots/kept_spans.h"

#include "shard/snapshots/saving.h"

namespace skua::shard::snapshots {

namespace {
struct OriginPrefix {
    ContentId content;
    u64 origin = 0;
    FIELDS(content, origin)
};
} // namespace

std::optional<SpanRecord> keptSpanOf(const store::Reader& rows, ContentId content, const SpanRecord& current) {
    std::optional<SpanRecord> found;
    if (isKept(current.offset) || !isKeptContent(rows, content)) return found;
    KeptSpans::scan(rows, OriginPrefix{content, current.origin()}, [&](const KeptSpanKey& key, const KeptSpanRow& row) {
        if (row.current) found = SpanRows::get(rows, {content, key.place});
        if (found && found->blocks != current.blocks) found.reset();
        return !found;
    });
    return found;
}

u64 keepSpan(Context& ctx, ContentId content, KeptContentRow& kept, const SpanRecord& current) {
    std::optional<SpanRecord> span = keptSpanOf(ctx.rows, content, current);
    if (!span) {
        span = {kKeptFrom + kept.kept, current.length, 0, current.geometry, current.blocks, 0, 0,
                /*repeats=*/true,      current.checked};
        kept.kept += current.length;
        SpanRows::put(ctx.rows, {content, span->offset}, *span);
    }
    const KeptSpanKey key{content, current.origin(), span->offset};
    KeptSpans::put(ctx.rows, key, {KeptSpans::get(ctx.rows, key).value_or(KeptSpanRow{}).rows + 1, true});
    return span->offset;
}

bool takeOver(Context& ctx, ContentId content, const SpanRecord& last) {
    std::optional<SpanRecord> span = keptSpanOf(ctx.rows, content, last);
    if (!span) return false;
    span->repeats = false;
    SpanRowsOf rows(ctx, content);
    rows.put(*span);
    rows.finish();
    const KeptSpanKey key{content, last.origin(), span->offset};
    KeptSpans::put(ctx.rows, key, {KeptSpans::get(ctx.rows, key).value_or(KeptSpanRow{}).rows, false});
    countKept(ctx, KeptContents::get(ctx.rows, {content}).value_or(KeptContentRow{}).volume, span->length);
    return true;
}

std::optional<SpanRecord> releaseSpan(Context& ctx, const KeptSpanKey& key) {
    const KeptSpanRow row = KeptSpans::get(ctx.rows, key).value_or(KeptSpanRow{});
    if (row.rows > 1) KeptSpans::put(ctx.rows, key, {row.rows - 1, row.current});
    if (row.rows != 1) return std::nullopt;
    KeptSpans::erase(ctx.rows, key);
    std::optional<SpanRecord> span = SpanRows::get(ctx.rows, {key.content, key.place});
    if (!span) return span;
    SpanRowsOf rows(ctx, key.content);
    rows.erase(*span);
    rows.finish();
    return span->repeats ? std::nullopt : span;
}

} // namespace skua::shard::snapshots
