#include "core/data/names.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
#include "shard/space/quotas.h"

namespace skua::shard {

template <>
Result<Undelete::Reply> apply<Undelete>(Context& ctx, const Undelete& op) {
    TRY_OK(checkName(op.name));
    TRY(auto dir, entries::open(ctx, op.dir));
    const auto key = entries::pastKeyOf(op.dir, op.name, op.until);
    TRY(const PastEntryRow past, entries::loadPast(ctx.rows, key));
    if (past.lock != TxnId{}) return Code::Locked;
    if (past.target.isDirectory()) return Error(Code::NotSupported, "a directory is brought back by the coordinator");
    TRY_OK(entries::add(ctx, dir, op.to_name, past.target));
    entries::store(ctx, dir);
    entries::erasePast(ctx, key, past);
    // The directory may have got its quota while the file was deleted.
    if (auto row = Inodes::get(ctx.rows, {past.target}); row && row->nlink == 0 && row->quota != quotas::rootOf(dir.row)) {
        row->quota = quotas::rootOf(dir.row);
        inodes::store(ctx, past.target, *row);
    }
    inodes::count(ctx, {.inode = past.target, .nlink = 1, .pins = -1, .ctime = ctx.now.wall});
    return Undelete::Reply{past.target};
}

} // namespace skua::shard
