// RecordParity: the scrub has checked the parity of a span. A wrong block is dropped rather than marked bad, because its pages
// have the right page sums, and readers would take them.
#include "core/data/geometry.h"
#include "shard/content/span_rows.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<RecordParity::Reply> apply(Context& ctx, const RecordParity& op) {
    if (!ctx.server) return Error(Code::Denied, "only servers check parity");
    const Error gone(Code::NotFound, "no such span: it was replaced or removed");
    TRY(const SpanRecord span, SpanRows::find(ctx.rows, {op.content, op.offset}, gone));
    if (span.geometry.hole() || span.geometry != op.geometry || span.blocks.size() != op.sums.size()) return gone;
    RecordParity::Reply reply;
    if (span.checked) return reply;
    std::vector<BlockRef> blocks = span.blocks, dropped;
    for (std::size_t i = 0; i < blocks.size(); i++) {
        if (blocks[i].sum == op.sums[i]) continue;
        if (i < span.geometry.data) return gone;
        if (blocks[i].service.value != 0) dropped.push_back(blocks[i]);
        blocks[i] = {{}, {}, op.sums[i], false};
        reply.wrong++;
    }
    SpanRowsOf rows(ctx, op.content);
    rows.setBlocks(span, blocks, /*checked=*/true);
    rows.finish();
    deferErasure(ctx, op.content, dropped, dropped.size() * geometry::blockLength(span.geometry, span.length));
    return reply;
}

} // namespace skua::shard
