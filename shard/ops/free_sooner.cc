// FreeSooner, GetWaiting: space that waits to be freed (shard/space/reclaim.h).
#include "shard/ops/apply.h"
#include "shard/space/reclaim.h"

namespace skua::shard {

template <>
Result<Done> apply(Context& ctx, const FreeSooner& op) {
    freeSooner(ctx, op);
    return Done{};
}

template <>
Result<GetWaiting::Reply> read(const Reading& r, const GetWaiting&) {
    return waitingSpace(r);
}

} // namespace skua::shard
