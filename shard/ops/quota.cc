// GetQuota, ReportQuota, JoinQuota: usage of quotas between shards and clients (shard/space/quotas.h).
#include "shard/names/inodes.h"
#include "shard/names/policy.h"
#include "shard/ops/apply.h"
#include "shard/space/quotas.h"

namespace skua::shard {

template <>
Result<Quota> read(const Reading& r, const GetQuota& op) {
    if (!isHere(r.config, op.root)) return notHere(op.root, r.config.shard);
    return quotas::sum(r.rows, op.root, std::nullopt);
}

template <>
Result<Quota> apply(Context& ctx, const ReportQuota& op) {
    if (!isHere(ctx.config, op.root)) return notHere(op.root, ctx.config.shard);
    if (op.from == ctx.config.shard) return Error(Code::Invalid, "a shard does not report to itself");
    if (op.version > QuotaRows::get(ctx.rows, {op.root, op.from}).value_or(QuotaRow{}).version)
        QuotaRows::put(ctx.rows, {op.root, op.from}, {op.used, op.version});
    return quotas::sum(ctx.rows, op.root, op.from);
}

template <>
Result<Done> apply(Context& ctx, const JoinQuota& op) {
    constexpr std::size_t kMostJoining = 4096;
    if (op.inodes.size() > kMostJoining) return Error(Code::Invalid, "at most 4096 files can join a quota at once");
    TRY_OK(checkQuotaRoot(op.root, shardCount(ctx.rows, ctx.config)));
    for (const InodeId inode : op.inodes) {
        auto row = Inodes::get(ctx.rows, {inode});
        if (!row || row->directory || row->quota == op.root) continue;
        row->quota = op.root;
        inodes::store(ctx, inode, *row);
    }
    return Done{};
}

} // namespace skua::shard
