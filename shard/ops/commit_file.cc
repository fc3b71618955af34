// CommitFile: inode, content and name in one log entry; from then on everybody sees the file, whole.
#include <sys/stat.h>
#include <algorithm>
#include "shard/content/contents.h"
#include "shard/content/reservations.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

Result<> admit(const Reading& r, const CommitFile& op) { return contents::checkProofs(r, op.content.spans); }

template <>
Result<CommitFile::Reply> apply(Context& ctx, const CommitFile& op) {
    TRY_OK(inodes::checkXattrs(op.xattrs));
    TRY(Inode inode, inodes::fresh(ctx, op.inode, {.mode = S_IFREG | (op.mode & 07777), .uid = op.uid, .gid = op.gid}));
    TRY_OK(reservations::useInode(ctx, op.reservation, op.inode));
    TRY_OK(contents::make(ctx, op.reservation, op.content, inode));
    if (op.atime != Wall{}) inode.atime = op.atime;
    if (op.mtime != Wall{}) inode.mtime = op.mtime;
    inode.ctime = changeTime(op.ctime, {}, ctx.stamp());
    inode.birth = op.birth == Wall{} ? inode.ctime : std::min(op.birth, inode.ctime);
    TRY_OK(inodes::setXattrs(inode, op.xattrs));
    inodes::placeIn(ctx.rows, op.dir, inode);
    inodes::add(ctx, op.inode, inode);
    CommitFile::Reply reply;
    TRY(reply.replaced, entries::commit(ctx, op.dir, op.name, op.inode, op.commit_mode, op.expected));
    reply.attributes = inodes::attributesOf(op.inode, inode);
    if (inode.birth != ctx.stamp()) reply.named = ctx.stamp();
    return reply;
}

} // namespace skua::shard
