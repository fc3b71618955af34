// Ends a retention; the 30 minutes of age stay, since somebody may be reading it.
#include <algorithm>
#include "core/data/names.h"
#include "shard/content/contents.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Done> apply<PurgeNow>(Context& ctx, const PurgeNow& op) {
    if (op.name.empty()) {
        TRY_OK(inodes::load(ctx.config, ctx.rows, op.inode));
        TRY_OK(contents::purgePast(ctx, op.inode, op.until));
        return Done{};
    }
    TRY_OK(checkName(op.name));
    TRY_OK(inodes::loadDirectory(ctx.config, ctx.rows, op.inode));
    const auto key = entries::pastKeyOf(op.inode, op.name, op.until);
    TRY(PastEntryRow past, entries::loadPast(ctx.rows, key));
    if (past.lock != TxnId{}) return Code::Locked;
    entries::unfilePast(ctx, key, past);
    past.purge = std::min(past.purge, ctx.now.wall);
    entries::filePast(ctx, key, past, Due::at(past.not_before));
    return Done{};
}

} // namespace skua::shard
