// CommitBatch, EndLeases: the operations that a client has decided under its leases become one log entry
// (shard/sharing/leases.h).
#include <set>
#include "shard/names/expiry.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
#include "shard/sharing/leases.h"

namespace skua::shard {

namespace {

// The leader has checked no receipts, and all past versions of a batch get the same time.
Result<> checkBatch(const CommitBatch& op) {
    if (op.decisions.size() > kMostDecisions) return Error(Code::Invalid, "a batch has too many operations");
    std::set<std::pair<InodeId, std::string>> ended;
    for (const Decision& decision : op.decisions) {
        const auto* file = std::get_if<CommitFile>(&decision.action);
        const auto* edit = std::get_if<EditContent>(&decision.action);
        if ((file && !file->content.inline_bytes) || (edit && !edit->inline_bytes))
            return Error(Code::Invalid, "a batch cannot commit blocks");
        if (file && file->commit_mode != CommitMode::kCreate) return Error(Code::Invalid, "a batch commits only new names");
        if (auto name = nameEndedBy(decision); name && !ended.insert(std::move(*name)).second)
            return Error(Code::Invalid, "a batch removes or replaces a name only once");
    }
    return Ok{};
}

class BatchRun {
public:
    BatchRun(Context& ctx, u64 session) : ctx_(ctx), session_(session) {}

    Result<> operator()(const ReturnLease& op) {
        leased_ = {};
        auto row = Inodes::get(ctx_.rows, {op.dir});
        if (!row || row->lease != session_) return Ok{};
        row->lease = 0;
        inodes::store(ctx_, op.dir, *row);
        return Ok{};
    }
    template <class Op>
    Result<> operator()(const Op& op) {
        if constexpr (requires { op.dir; }) TRY_OK(checkLeased(op.dir));
        if constexpr (requires { op.from_dir; }) {
            TRY_OK(checkLeased(op.from_dir));
            TRY_OK(checkLeased(op.to_dir));
        }
        TRY_OK(shard::apply<Op>(ctx_, op));
        return Ok{};
    }

private:
    Result<> checkLeased(InodeId dir) {
        if (dir == leased_) return Ok{};
        TRY(const Inode row, inodes::load(ctx_.config, ctx_.rows, dir));
        if (row.lease != session_) return Error(Code::NotPermitted, "this session has no lease on " + show(dir));
        leased_ = dir;
        return Ok{};
    }

    Context& ctx_;
    const u64 session_;
    InodeId leased_; // the directory that was checked last
};

} // namespace

template <>
Result<Done> apply(Context& ctx, const CommitBatch& op) {
    TRY_OK(checkBatch(op));
    auto session = LeaseSessions::get(ctx.rows, {op.session});
    if (!session || session->client != ctx.client) return Error(Code::LockLost, "the leases of this client have ended");
    if (op.number == session->batches) return Done{};
    if (op.number != session->batches + 1) return Error(Code::Invalid, "a batch has arrived out of order");
    session->batches = op.number;
    session->until = {ctx.now.age.value + leases::kSessionLives};
    LeaseSessions::put(ctx.rows, {op.session}, *session);
    BatchRun batch(ctx, op.session);
    for (const Decision& decision : op.decisions) {
        ctx.decided = decision.at;
        TRY_OK(std::visit(batch, decision.action));
    }
    return Done{};
}

template <>
Result<Done> apply(Context& ctx, const EndLeases& op) {
    const auto session = LeaseSessions::get(ctx.rows, {op.session});
    if (!session) return Done{};
    const bool allowed = ctx.own ? session->until <= ctx.now.age : session->client == ctx.client;
    if (!allowed) return Done{};
    expiry::unfile(ctx, session->filed, ExpiryKind::kLeaseSession, op.session);
    LeaseSessions::erase(ctx.rows, {op.session});
    return Done{};
}

} // namespace skua::shard
