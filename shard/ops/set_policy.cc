// The walk below a change sends the resolved policy to every directory (`skua policy set`).
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/names/policy.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Done> apply<SetPolicy>(Context& ctx, const SetPolicy& op) {
    TRY_OK(checkPolicy(op.resolved));
    if (op.own) TRY_OK(checkPolicy(*op.own));
    TRY_OK(checkQuotaRoot(op.resolved.quota_root, shardCount(ctx.rows, ctx.config)));
    if (op.own) TRY_OK(checkQuotaRoot(op.own->quota_root, shardCount(ctx.rows, ctx.config)));
    TRY(auto dir, entries::open(ctx, op.dir));
    const SetPolicy set = keepingCommit(op, dir.row.directory->own, dir.row.directory->resolved);
    if (set.own) dir.row.directory->own = *set.own;
    // Whatever the caller left open comes from the cluster's own policy: a resolved one is complete.
    dir.row.directory->resolved = inherit(set.resolved, ctx.config.policy);
    dir.row.ctime = ctx.now.wall;
    inodes::store(ctx, op.dir, dir.row);
    return Done{};
}

} // namespace skua::shard
