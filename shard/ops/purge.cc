#include <algorithm>
#include "shard/names/expiry.h"
#include "shard/ops/apply.h"

namespace skua::shard {

namespace {
constexpr u32 kMostPurged = 1024;
}

template <>
Result<Done> apply<Purge>(Context& ctx, const Purge& op) {
    expiry::purge(ctx, std::min(op.limit, kMostPurged));
    return Done{};
}

} // namespace skua::shard
