// OfferBlocks, AdoptBlocks: spans take back blocks that have moved since a backup (shard/repair/adoption.h).
#include "shard/ops/apply.h"
#include "shard/repair/adoption.h"

namespace skua::shard {

template <>
Result<OfferBlocks::Reply> read(const Reading& r, const OfferBlocks& op) {
    return adoption::match(r, op);
}

template <>
Result<AdoptBlocks::Reply> apply(Context& ctx, const AdoptBlocks& op) {
    if (!ctx.server) return Error(Code::Denied, "only servers may say which blocks a disk has");
    return adoption::adopt(ctx, op);
}

} // namespace skua::shard
