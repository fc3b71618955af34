// EditContent: new spans, patches or inline bytes for the current content.
#include "shard/content/contents.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
#include "shard/sharing/locks.h"

namespace skua::shard {

Result<> admit(const Reading& r, const EditContent& op) {
    return contents::checkProofs(r, op.spans, op.cuts ? kMostSpansPerEdit : kMaxSpansPerCommit);
}

template <>
Result<EditContent::Reply> apply(Context& ctx, const EditContent& op) {
    TRY(Inode inode, inodes::load(ctx.config, ctx.rows, op.inode));
    if (inode.directory) return Error(Code::IsDirectory, show(op.inode));
    if (!op.inode.isFile()) return Error(Code::Invalid, show(op.inode) + " is no regular file");
    TRY_OK(locks::check(ctx, op.locks));
    TRY(EditContent::Reply reply, contents::edit(ctx, op, inode));
    inode.mtime = op.mtime.value_or(ctx.stamp());
    inodes::setSome(inode, op);
    inodes::dropPrivileges(ctx, inode);
    inode.ctime = changeTime(op.ctime, inode.ctime, ctx.stamp());
    inodes::store(ctx, op.inode, inode);
    reply.attributes = inodes::attributesOf(op.inode, inode);
    return reply;
}

} // namespace skua::shard
