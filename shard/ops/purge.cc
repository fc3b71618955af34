#include <algorithm>
#include "shard/names/expiry.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Done> apply<Purge>(Context& ctx, const Purge& op) {
    constexpr u32 kMostPurged = 1024;
    expiry::purge(ctx, std::min(op.limit, kMostPurged));
    return Done{};
}

} // namespace skua::shard
