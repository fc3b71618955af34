#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Done> act<AddLink>(Context& ctx, TxnId, const AddLink& op) {
    TRY(Inode row, inodes::load(ctx.config, ctx.rows, op.inode));
    TRY_OK(inodes::addLink(ctx, row));
    TRY_OK(checkSameVolume(row.volume, op.volume));
    TRY_OK(checkSameQuota(row.quota, op.quota));
    inodes::store(ctx, op.inode, row);
    return Done{};
}

template <>
Result<Done> act<DropLink>(Context& ctx, TxnId, const DropLink& op) {
    TRY(const Inode row, inodes::load(ctx.config, ctx.rows, op.inode));
    if (row.directory) return Error(Code::NotPermitted, "a directory has one name only");
    inodes::countHere(ctx, {.inode = op.inode, .nlink = -1, .ctime = ctx.now.wall});
    return Done{};
}

} // namespace skua::shard
