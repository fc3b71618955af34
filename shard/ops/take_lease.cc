// TakeLease, LeasedNames: a client leases a directory that exists, and then reads the names that it needs
// (shard/sharing/leases.h). The grant costs the same for a directory of any size.
#include "shard/content/reservations.h"
#include "shard/names/holds.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
#include "shard/sharing/leases.h"

namespace skua::shard {

namespace {

Error notLeasable(InodeId dir, const char* why) { return Error(Code::Conflict, show(dir) + " is not leased, because " + why); }

Result<Inode> leasable(const Reading& r, const TakeLease& op) {
    TRY(Inode row, inodes::loadOpenDirectory(r.config, r.rows, op.dir));
    if (op.dir == kRoot) return notLeasable(op.dir, "it is the root");
    if (op.dir == row.volume) return notLeasable(op.dir, "it is the top of a volume");
    if (const auto session = LeaseSessions::get(r.rows, {op.session}); session && session->volume != row.volume)
        return notLeasable(op.dir, "this session has leases in another volume");
    // The holder could not check a quota, and takes everything that it has leased to have no extended attributes.
    if (!row.directory->resolved.quota_root.none()) return notLeasable(op.dir, "it is under a quota");
    if (!row.xattrs.empty()) return notLeasable(op.dir, "it has extended attributes");
    // A batch of an earlier session of this client may still arrive.
    if (const auto held = leases::on(r, op.dir); held && held->token != op.session)
        return notLeasable(op.dir, "another session has it");
    return row;
}

} // namespace

Result<> admit(const Reading& r, const TakeLease& op) {
    TRY_OK(leasable(r, op));
    return Ok{};
}

template <>
Result<TakeLease::Reply> apply<TakeLease>(Context& ctx, const TakeLease& op) {
    TRY(Inode row, leasable(ctx.reading(), op));
    // The holder could decide to remove the directory, and the shard would refuse that batch.
    if (holds::heldByAnother(ctx, op.dir)) return notLeasable(op.dir, "another client is writing a new file there");
    const bool begins = op.reservation != ReservationId{};
    if (begins) {
        const InodeId token{op.session};
        if (!token.wellFormed() || !token.isDirectory() || !(token.counter() & InodeId::kByShard))
            return Error(Code::Invalid, "the token of a new session is no directory id that a shard gives");
        TRY_OK(reservations::useInode(ctx, op.reservation, token));
    }
    if (!leases::grant(ctx, op.session, begins, row.volume)) return Error(Code::LockLost, "the leases of this client have ended");
    row.lease = op.session;
    inodes::store(ctx, op.dir, row);
    return TakeLease::Reply{inodes::attributesOf(op.dir, row), ctx.now.wall};
}

template <>
Result<LeasedNames::Reply> read<LeasedNames>(const Reading& r, const LeasedNames& op) {
    const auto held = leases::on(r, op.dir);
    if (!held || held->token != op.session) return Error(Code::LockLost, "this session has no lease on " + show(op.dir));
    LeasedNames::Reply reply;
    Entries::scan(
        r.rows, DirPrefix{op.dir},
        [&](const EntryKey& key, const Entry& entry) {
            if (key.hash > op.last_hash) return false;
            reply.names.push_back({key.name, entry.lock == TxnId{} ? entry.target : InodeId{}});
            return reply.names.size() <= kMostLeasedNamesAtOnce;
        },
        EntryKey{op.dir, op.first_hash, {}});
    if (reply.names.size() > kMostLeasedNamesAtOnce) return Error(Code::TooLarge, "too many names have hashes in this range");
    return reply;
}

} // namespace skua::shard
