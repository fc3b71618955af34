// Directories whose parent is in the same shard: what the coordinator does in several steps is one entry here.
#include <sys/stat.h>
#include "shard/content/reservations.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/names/policy.h"
#include "shard/ops/apply.h"
#include "shard/sharing/leases.h"

namespace skua::shard {

template <>
Result<MakeDirHere::Reply> apply<MakeDirHere>(Context& ctx, const MakeDirHere& op) {
    if (!op.inode.isDirectory() || !(op.inode.counter() & InodeId::kByShard))
        return Error(Code::Invalid, "the new directory's id is not one that a shard gives");
    TRY_OK(reservations::useInode(ctx, op.reservation, op.inode));
    TRY(auto dir, entries::open(ctx, op.dir));
    TRY_OK(entries::add(ctx, dir, op.name, op.inode));
    entries::store(ctx, dir);
    TRY(Inode row, inodes::fresh(ctx, op.inode, {.mode = S_IFDIR | (op.mode & 07777), .uid = op.uid, .gid = op.gid}));
    TRY_OK(inodes::makeDirectory(row, op.dir, op.traits));
    row.volume = dir.row.volume;
    row.directory->resolved = inherit(dir.row.directory->resolved, ctx.config.policy);
    // The holder of a lease could not check the quota.
    if (row.directory->resolved.quota_root.none() && leases::grant(ctx, op.lease, op.lease == op.inode.value, row.volume))
        row.lease = op.lease;
    inodes::add(ctx, op.inode, row);
    return MakeDirHere::Reply{inodes::attributesOf(op.inode, row), row.lease != 0};
}

namespace {

Result<InodeId> directoryNamed(const ShardConfig& config, const store::Reader& rows, const RemoveDirHere& op) {
    TRY_OK(inodes::loadOpenDirectory(config, rows, op.dir));
    const auto there = entries::visible(rows, op.dir, op.name);
    if (!there) return entries::nameError(Code::NotFound, op.name);
    TRY_OK(entries::checkUnlocked(there));
    if (!there->target.isDirectory()) return entries::nameError(Code::NotDirectory, op.name);
    if (!isHere(config, there->target))
        return Error(Code::NotSupported, "the directory is in another shard; ask the coordinator");
    return there->target;
}

} // namespace

// Nothing goes into the log for a directory that the coordinator has to remove.
Result<> admit(const Reading& r, const RemoveDirHere& op) {
    const auto found = directoryNamed(r.config, r.rows, op);
    if (found.code() == Code::NotSupported) return found.error();
    return Ok{};
}

template <>
Result<RemoveDirHere::Reply> apply<RemoveDirHere>(Context& ctx, const RemoveDirHere& op) {
    TRY(const InodeId removed, directoryNamed(ctx.config, ctx.rows, op));
    TRY_OK(act<CloseDir>(ctx, TxnId{}, CloseDir{removed, false, op.if_unused}));
    TRY(auto dir, entries::open(ctx, op.dir));
    TRY_OK(entries::remove(ctx, dir, op.name, {.keep_past = true, .remover = &op.remover}));
    entries::store(ctx, dir);
    return RemoveDirHere::Reply{removed};
}

} // namespace skua::shard
