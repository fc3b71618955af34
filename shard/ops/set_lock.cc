// SetLock, SwapLocks, KeepLocks, GetLock: locks of files between clients.
#include "shard/ops/apply.h"
#include "shard/sharing/locks.h"

namespace skua::shard {

Result<> admit(const Reading& r, const SetLock& op) { return locks::admit(r, op); }

template <>
Result<SetLock::Reply> apply(Context& ctx, const SetLock& op) {
    return locks::set(ctx, op);
}

template <>
Result<Done> apply(Context& ctx, const KeepLocks& op) {
    TRY_OK(locks::keep(ctx, op.session));
    return Done{};
}

template <>
Result<SwapLocks::Reply> apply(Context& ctx, const SwapLocks& op) {
    return locks::swap(ctx, op);
}

template <>
Result<GetLock::Reply> read(const Reading& r, const GetLock& op) {
    if (!isHere(r.config, op.inode)) return notHere(op.inode, r.config.shard);
    return locks::holder(r, op);
}

} // namespace skua::shard
