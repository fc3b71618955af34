// SetShardCount: the cluster has got more shards (registry/growth.h).
#include "shard/ops/apply.h"

namespace skua::shard {

u16 shardCount(const store::Reader& rows, const ShardConfig& config) {
    return std::max(config.shards, ShardCount::get(rows, {}).value_or(ShardCountRow{}).shards);
}

template <>
Result<Done> apply(Context& ctx, const SetShardCount& op) {
    if (op.shards > kMostShards) return Error(Code::Invalid, "a cluster cannot have so many shards");
    const u16 known = shardCount(ctx.rows, ctx.config);
    if (op.shards <= known) return Done{};
    ShardCount::put(ctx.rows, {}, {op.shards});
    // Entries that a recovery has lost may have sent messages to these shards, which would take the next ones for repeats.
    if (const auto raised = Raised::get(ctx.rows, {}))
        for (ShardId to{known}; to.value < op.shards; to.value++) OutboxHeads::put(ctx.rows, {to}, {raised->least.value});
    return Done{};
}

} // namespace skua::shard
