#include <sys/stat.h>
#include "shard/names/inodes.h"
#include "shard/names/policy.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<CreateDir::Reply> act<CreateDir>(Context& ctx, TxnId, const CreateDir& op) {
    if (!op.parent.isDirectory() || !op.parent.wellFormed()) return Error(Code::Invalid, "the parent is no directory");
    TRY(Inode row, inodes::fresh(ctx, op.dir, {.mode = S_IFDIR | (op.mode & 07777), .uid = op.uid, .gid = op.gid}));
    TRY_OK(inodes::makeDirectory(row, op.parent, op.traits));
    row.volume = op.volume;
    row.directory->own = op.own;
    row.directory->resolved = inherit(op.own, inherit(op.above, ctx.config.policy)); // another one may come with SetParent
    inodes::add(ctx, op.dir, row);
    return CreateDir::Reply{inodes::attributesOf(op.dir, row)};
}

// Nobody has seen it: it needs no past.
template <>
Result<Done> act<DropDir>(Context& ctx, TxnId, const DropDir& op) {
    auto row = Inodes::get(ctx.rows, {op.dir});
    if (!row) return Done{};
    if (!row->directory) return Error(Code::NotDirectory, show(op.dir));
    if (row->directory->entries != 0 || op.dir == kRoot) return Code::NotEmpty;
    inodes::remove(ctx, op.dir);
    return Done{};
}

} // namespace skua::shard
