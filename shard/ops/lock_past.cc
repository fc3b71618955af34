// A past entry that a transaction brings back is out of expiry until it is dropped or given back.
#include "core/base/probe.h"
#include "core/data/names.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Done> act<LockPast>(Context& ctx, TxnId txn, const LockPast& op) {
    TRY_OK(checkName(op.name));
    const auto key = entries::pastKeyOf(op.dir, op.name, op.until);
    TRY(PastEntryRow row, entries::loadPast(ctx.rows, key));
    if (row.lock == txn) return Done{};
    if (const auto dir = Inodes::get(ctx.rows, {op.dir})) TRY_OK(checkSameVolume(dir->volume, op.volume));
    if (row.lock != TxnId{}) PROBE("two transactions want one past name");
    if (row.lock != TxnId{}) return Code::Locked;
    if (!op.expected.none() && row.target != op.expected)
        return Error(Code::NotFound, "that version of " + op.name.substr(0, 120) + " named something else");
    entries::unfilePast(ctx, key, row);
    row.lock = txn;
    PastEntries::put(ctx.rows, key, row);
    return Done{};
}

template <>
Result<Done> act<UnlockPast>(Context& ctx, TxnId txn, const UnlockPast& op) {
    TRY_OK(checkName(op.name));
    const auto key = entries::pastKeyOf(op.dir, op.name, op.until);
    auto row = PastEntries::get(ctx.rows, key);
    if (!row || row->lock != txn) return Done{};
    row->lock = TxnId{};
    entries::filePast(ctx, key, *row, Due::at(row->purge));
    return Done{};
}

// What it named has a name again: no pin is taken off, OpenDir did that.
template <>
Result<Done> act<DropPast>(Context& ctx, TxnId txn, const DropPast& op) {
    TRY_OK(checkName(op.name));
    const auto key = entries::pastKeyOf(op.dir, op.name, op.until);
    auto row = PastEntries::get(ctx.rows, key);
    if (!row) return Done{};
    if (row->lock != txn) return Code::Locked;
    entries::erasePast(ctx, key, *row);
    inodes::reconsider(ctx, op.dir);
    return Done{};
}

} // namespace skua::shard
