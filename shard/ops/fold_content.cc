// FoldContent, GetPatched: patches become spans (shard/content/patches.h).
#include "shard/content/contents.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<GetPatched::Reply> read(const Reading& r, const GetPatched& op) {
    TRY_OK(raft::levelAllows(r.now, levelFor(Feature::kEdits)));
    TRY_OK(checkIsHere(r.config, op.content));
    GetPatched::Reply reply;
    for (const auto& [key, row] : collectRows<Windows>(r.rows, ContentPrefix{op.content}))
        reply.windows.push_back({key.window * kPatchWindow, row.pages});
    return reply;
}

Result<> admit(const Reading& r, const FoldContent& op) { return contents::checkProofs(r, op.spans, kMostSpansPerEdit); }

template <>
Result<Done> apply(Context& ctx, const FoldContent& op) {
    if (!op.inode.isFile()) return Error(Code::Invalid, show(op.inode) + " is not a regular file");
    TRY(Inode inode, inodes::load(ctx.config, ctx.rows, op.inode));
    const u64 before = inode.stored;
    TRY_OK(contents::fold(ctx, op, inode));
    // The shard cannot know that the new spans have the same bytes.
    if (inodes::dropPrivileges(ctx, inode) || inode.stored != before) inodes::store(ctx, op.inode, inode);
    return Done{};
}

} // namespace skua::shard
