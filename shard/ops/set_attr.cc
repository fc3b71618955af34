// atime changes only here, when somebody asks for it.
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<SetAttr::Reply> apply<SetAttr>(Context& ctx, const SetAttr& op) {
    TRY(Inode row, inodes::load(ctx.config, ctx.rows, op.inode));
    if (op.by_reading) {
        row.atime = op.atime.value_or(row.atime);
    } else {
        inodes::setSome(row, op);
        if (op.uid || op.gid) inodes::dropPrivileges(ctx, row);
        if (op.mtime) row.mtime = *op.mtime;
        if (op.atime_now) row.atime = ctx.stamp();
        if (op.mtime_now) row.mtime = ctx.stamp();
        row.ctime = changeTime(op.ctime, row.ctime, ctx.stamp());
    }
    inodes::store(ctx, op.inode, row);
    return SetAttr::Reply{inodes::attributesOf(op.inode, row)};
}

} // namespace skua::shard
