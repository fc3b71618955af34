// Spans: more of a content's spans and patches. Servers may say generation 0, and get all spans that have
// blocks of the content, without patches. Those include the ones that only snapshots keep.
#include <algorithm>
#include "core/data/receipt.h"
#include "shard/content/contents.h"
#include "shard/content/patches.h"
#include "shard/content/uploads.h"
#include "shard/ops/apply.h"
#include "shard/snapshots/saving.h"

namespace skua::shard {

template <>
Result<Spans::Reply> read(const Reading& r, const Spans& op) {
    TRY_OK(checkIsHere(r.config, op.content));
    Spans::Reply reply;
    reply.read_key = readKeyOf(r.keys.readKeyKey(), op.content, r.volume());
    // Asked for no span: the read key alone, also of a content that is still being written. Its writer reads back
    // what it sent and does not hold any more.
    if (op.limit == 0) return reply;
    const bool any = r.server && op.generation == Generation{};
    const bool upload = uploads::isUnfinished(r.rows, op.content);
    if (!any && (upload || Staged::has(r.rows, {op.content}))) return Error(Code::Stale, "this content is not committed yet");
    const EditedRow edited = Edited::get(r.rows, {op.content}).value_or(EditedRow{kFirstGeneration});
    if (!any && (op.generation < (op.exact ? edited.generation : edited.lastReshaped()) || op.generation > edited.generation))
        return Error(Code::Stale, "the content has another generation: open the file again");
    const u32 limit = std::clamp(op.limit, 1u, contents::kMostSpans);
    reply.more = (upload || (any && snapshots::isKeptContent(r.rows, op.content)) ? uploads::readSpans : contents::readSpans)(
        r.rows, op.content, op.from, limit, reply.spans);
    if (reply.spans.empty() && op.from == 0 && !Edited::has(r.rows, {op.content}))
        return Error(Code::Stale, "this content has no spans, or not any more: open the file again");
    if (!any) reply.patches = readPatches(r.rows, op.content, op.from, op.limit, reply.spans, reply.more);
    return reply;
}

} // namespace skua::shard
