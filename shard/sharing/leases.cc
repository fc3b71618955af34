#include "shard/sharing/leases.h"

#include "core/data/names.h"
#include "shard/access/guard.h"
#include "shard/names/entries.h"
#include "shard/names/expiry.h"

namespace skua::shard::leases {
namespace {

Due fileRemoval(Context& ctx, u64 token, Age until) {
    return expiry::file(ctx, Due::at(Age{until.value + kExpiredStays}), ExpiryKind::kLeaseSession, token);
}

// `ls -l` of the parent asks these, and must not wait for a holder that has died. A holder never decides their answers.
template <class Op>
constexpr bool kNeedsNoRecall = Among<Op, GetXattr, ListXattr, GetParent, GetVolumeOf>;

} // namespace

std::optional<Held> on(const Reading& r, InodeId dir) {
    if (!dir.isDirectory()) return std::nullopt;
    const auto row = Inodes::get(r.rows, {dir});
    if (!row || row->lease == 0) return std::nullopt;
    const auto session = LeaseSessions::get(r.rows, {row->lease});
    if (!session) return std::nullopt;
    return Held{dir, row->lease, *session};
}

bool grant(Context& ctx, u64 token, bool begins, InodeId volume) {
    if (token == 0) return false;
    const Age until{ctx.now.age.value + kSessionLives};
    std::optional<LeaseSessionRow> session = LeaseSessions::get(ctx.rows, {token});
    if (begins) session = {ctx.client, until, 0, fileRemoval(ctx, token, until), volume};
    if (!session || session->client != ctx.client || session->volume != volume) return false;
    session->until = until;
    LeaseSessions::put(ctx.rows, {token}, *session);
    return true;
}

std::optional<Held> inTheWay(const Reading& r, const Request& request) {
    std::optional<Held> found;
    // The step will be refused, and must not disturb another volume before.
    if (const auto* step = std::get_if<Step>(&request); step && !guard(r.rows, *step)) return found;
    const auto look = [&](InodeId inode) {
        if (found) return;
        if (auto held = on(r, inode); held && held->session.client != r.client) found = held;
    };
    std::visit(
        [&]<class Op>(const Op& op) {
            if constexpr (!kNeedsNoRecall<Op>) eachInodeOf(op, look);
        },
        request);
    // The holder may have removed the directory already, and a hold would make the shard refuse that.
    if (const auto* hold = std::get_if<Hold>(&request); hold && !hold->release && r.now.has(Feature::kTakenLeases))
        std::ranges::for_each(hold->inodes, look);
    // This holds for the holder, too: it cannot know which directory a name outside its leases refers to.
    if (const auto* remove = std::get_if<RemoveDirHere>(&request); remove && !found && checkName(remove->name))
        if (const auto entry = entries::visible(r.rows, remove->dir, remove->name)) found = on(r, entry->target);
    return found;
}

void expireSession(Context& ctx, u64 token) {
    auto session = LeaseSessions::get(ctx.rows, {token});
    if (!session) return;
    if (session->until.value + kExpiredStays <= ctx.now.age.value) return LeaseSessions::erase(ctx.rows, {token});
    session->filed = fileRemoval(ctx, token, session->until);
    LeaseSessions::put(ctx.rows, {token}, *session);
}

} // namespace skua::shard::leases
