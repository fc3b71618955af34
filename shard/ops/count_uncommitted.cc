// CountUncommitted: whether a disk has blocks of files that are still being written.
#include "shard/content/contents.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<CountUncommitted::Reply> read(const Reading& r, const CountUncommitted& op) {
    if (!r.now.has(Feature::kUncommittedMoves)) return Error(Code::NotSupported, "this shard has not reached level 6 yet");
    if (op.blocks.size() > contents::kMostGarbage) return Error(Code::Invalid, "at most 4096 blocks can be asked about at once");
    CountUncommitted::Reply reply;
    for (const BlockId& block : op.blocks) {
        if (!isHere(r.config, block.content)) return Error(Code::Invalid, "a block belongs to another shard; ask that one");
        if (!Reservations::has(r.rows, {block.reservation})) continue;
        const auto used = Used::get(r.rows, {block.reservation, block.content, block.n / 64});
        if (!used || !(used->bits >> block.n % 64 & 1)) reply.blocks++;
    }
    return reply;
}

} // namespace skua::shard
