// A closed directory is removed, or about to be: nothing can be made in it, and its own past entry pins it.
#include "core/base/probe.h"
#include "shard/names/holds.h"
#include "shard/names/inodes.h"
#include "shard/names/policy.h"
#include "shard/ops/apply.h"
#include "shard/snapshots/history.h"

namespace skua::shard {

template <>
Result<Done> act<CloseDir>(Context& ctx, TxnId, const CloseDir& op) {
    if (op.dir == kRoot) return Error(Code::NotPermitted, "the root stays");
    TRY(Inode row, inodes::loadDirectory(ctx.config, ctx.rows, op.dir));
    if (op.volume && row.volume != op.dir) return Error(Code::Invalid, "this directory is not the top of a volume");
    if (!op.volume && row.volume == op.dir) return Error(Code::NotPermitted, "this is a volume; `skua volume remove` removes it");
    if (row.directory->closed) return Done{}; // this transaction's: it holds the only name
    if (op.volume && snapshots::historyOf(ctx.rows, op.dir).newest != SnapshotId{})
        return Error(Code::NotEmpty, "this volume has snapshots; `skua snapshot list` shows them");
    if (row.directory->entries != 0) return Code::NotEmpty;
    if (ctx.now.has(Feature::kDirectoryHolds) && holds::heldByAnother(ctx, op.dir))
        return Error(Code::NotEmpty, "a program on a mount is writing a new file in this directory");
    if (op.if_unused && Described{{}, row.xattrs}.xattr(op.if_unused->name) != op.if_unused->value.value)
        return Error(Code::NotEmpty, "another client has changed this directory");
    if (op.if_unused && anyRow<DirUploads>(ctx.rows, DirPrefix{op.dir}))
        return Error(Code::NotEmpty, "this directory has unfinished uploads");
    const bool locked = anyRow<Entries>(ctx.rows, DirPrefix{op.dir});
    if (locked) PROBE("an empty directory has a locked name");
    if (locked) return Code::Locked;
    row.directory->closed = true;
    row.pins = 1;
    row.ctime = ctx.now.wall;
    inodes::store(ctx, op.dir, row);
    return Done{};
}

template <>
Result<Done> act<OpenDir>(Context& ctx, TxnId, const OpenDir& op) {
    TRY(Inode row, inodes::loadDirectory(ctx.config, ctx.rows, op.dir));
    if (!op.parent.isDirectory() || !op.parent.wellFormed()) return Error(Code::Invalid, "the parent is no directory");
    row.directory->closed = false;
    row.directory->parent = op.parent;
    row.directory->resolved = inherit(row.directory->own, inherit(op.resolved, ctx.config.policy));
    row.pins = 0;
    row.ctime = ctx.now.wall;
    inodes::store(ctx, op.dir, row);
    return Done{};
}

} // namespace skua::shard
