// RetireService: a disk is gone for good, so nobody will ever take its garbage. Blocks that still stand on
// it are repair's.
#include "shard/content/contents.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Done> apply(Context& ctx, const RetireService& op) {
    if (!ctx.server) return Error(Code::Denied, "only servers may retire a service");
    if (op.service.value == 0) return Error(Code::Invalid, "no service is named");
    contents::dropGarbage(ctx, op.service);
    return Done{};
}

} // namespace skua::shard
