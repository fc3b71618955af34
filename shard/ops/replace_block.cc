// ReplaceBlock: repair wrote a block again elsewhere. Only if the old one still stands there.
#include "core/data/geometry.h"
#include "shard/content/contents.h"
#include "shard/content/reservations.h"
#include "shard/content/span_rows.h"
#include "shard/ops/apply.h"

namespace skua::shard {

Result<> admit(const Reading& r, const ReplaceBlock& op) {
    if (!r.server) return Error(Code::Denied, "only servers repair");
    const auto span = SpanRows::get(r.rows, {op.content, op.offset});
    if (!span || span->geometry.hole()) return Error(Code::NotFound, "no such span: it was replaced or removed");
    return contents::checkProof(r, op.block, geometry::blockLength(span->geometry, span->length), op.proof);
}

template <>
Result<Done> apply(Context& ctx, const ReplaceBlock& op) {
    if (!ctx.server) return Error(Code::Denied, "only servers repair");
    auto span = SpanRows::get(ctx.rows, {op.content, op.offset});
    if (!span || op.index >= span->blocks.size())
        return Error(Code::NotFound, "no such span or block: it was replaced or removed");
    const BlockRef& old = span->blocks[op.index];
    if (old.id != op.old_id) return Error(Code::Conflict, "another block stands there by now");
    if (op.block.sum != old.sum) return Error(Code::Invalid, "the new block has other bytes than the old one");
    if (op.block.service.value == 0 || op.block.bad) return Error(Code::Invalid, "the new block is nowhere, or bad");
    if (op.block.id.content != op.content || op.block.id.reservation != op.reservation)
        return Error(Code::Invalid, "the new block is not of this content and reservation");
    for (std::size_t i = 0; i < span->blocks.size(); i++)
        if (i != op.index && span->blocks[i].service == op.block.service)
            return Error(Code::Invalid, "another block of the span is on that service");
    TRY_OK(reservations::use(ctx, op.reservation));
    TRY_OK(reservations::useBlocks(ctx, op.reservation, op.content, {op.block.id}));
    SpanRowsOf rows(ctx, op.content);
    std::vector<BlockRef> replaced;
    if (old.service.value != 0) replaced.push_back(old);
    std::vector<BlockRef> blocks = span->blocks;
    blocks[op.index] = op.block;
    rows.setBlocks(*span, blocks);
    rows.finish();
    deferErasure(ctx, op.content, replaced, geometry::blockLength(span->geometry, span->length));
    return Done{};
}

} // namespace skua::shard
