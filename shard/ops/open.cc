// Open, OpenPast: all that a reader needs of a small file in one answer.
#include "core/data/receipt.h"
#include "shard/content/contents.h"
#include "shard/content/patches.h"
#include "shard/content/small_contents.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

namespace {

Result<Open::Reply> openContent(const Reading& r, InodeId id, const Inode& inode, const std::optional<ContentVersion>& known) {
    if (inode.directory) return Error(Code::IsDirectory, show(id));
    if (!id.isFile()) return Error(Code::Invalid, show(id) + " is no regular file");
    Open::Reply reply;
    reply.attributes = inodes::attributesOf(id, inode);
    reply.as_known = known && small::is(inode) && known->content == inode.content && known->generation == inode.generation;
    if (!reply.as_known) { TRY(reply.inline_bytes, small::bytesOf(r.rows, inode)); }
    if (!small::is(inode)) reply.more = contents::readSpans(r.rows, inode.content, 0, contents::kSpansInOpen, reply.spans);
    if (inode.generation != kFirstGeneration) reply.patches = readPatches(r.rows, inode.content, 0, 0, reply.spans, reply.more);
    reply.read_key = readKeyOf(r.keys.readKeyKey(), inode.content, r.volume());
    return reply;
}

} // namespace

template <>
Result<Open::Reply> read(const Reading& r, const Open& op) {
    TRY(const Inode inode, inodes::load(r.config, r.rows, op.inode));
    return openContent(r, op.inode, inode, op.known);
}

template <>
Result<Open::Reply> read(const Reading& r, const OpenPast& op) {
    TRY(Inode inode, inodes::load(r.config, r.rows, op.inode));
    auto past = PastContentRows::get(r.rows, {op.inode, wire::Newest::of(op.until)});
    if (!past) return Error(Code::NotFound, "that version is no longer kept");
    contents::showPast(inode, std::move(*past));
    return openContent(r, op.inode, inode, std::nullopt);
}

} // namespace skua::shard
