// ReserveIds: a range of ids for inodes and contents, and the right to write blocks under it.
#include "shard/content/reservations.h"
#include "shard/ops/apply.h"

namespace skua::shard {

Result<> admit(const Reading& r, const ReserveIds&) { return reservations::admitMore(r); }

template <>
Result<ReserveIds::Reply> apply(Context& ctx, const ReserveIds& op) {
    return reservations::make(ctx, op);
}

} // namespace skua::shard
