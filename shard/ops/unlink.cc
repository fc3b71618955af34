#include "core/data/names.h"
#include "shard/names/entries.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Unlink::Reply> apply<Unlink>(Context& ctx, const Unlink& op) {
    TRY_OK(checkName(op.name));
    TRY(auto dir, entries::open(ctx, op.dir));
    const auto entry = entries::visible(ctx.rows, op.dir, op.name);
    if (!entry || (!op.expected.none() && entry->target != op.expected)) return entries::nameError(Code::NotFound, op.name);
    if (entry->target.isDirectory()) return entries::nameError(Code::IsDirectory, op.name);
    if (op.version) TRY_OK(entries::checkExpected(ctx.rows, op.dir, op.name, {op.expected, *op.version}));
    const ClientId open_by = op.hold ? ctx.client : ClientId{};
    TRY_OK(entries::remove(ctx, dir, op.name, {.keep_past = true, .open_by = open_by, .remover = &op.remover}));
    entries::store(ctx, dir);
    return Unlink::Reply{entry->target, ctx.now.wall};
}

} // namespace skua::shard
