// ClaimSpace, GetClaims: how much space each mount has promised to its programs (client/space/claims.h).
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<GetClaims::Reply> read(const Reading& r, const GetClaims& op) {
    GetClaims::Reply reply;
    forEachRow<ClaimRows>(r.rows, OnlyKey{}, [&](const ClaimKey& key, const ClaimRow& row) {
        if (key.client != op.but && row.until > r.now.age) reply.bytes = std::min(reply.bytes + row.bytes, kMaxFileSize);
    });
    return reply;
}

template <>
Result<Done> apply(Context& ctx, const ClaimSpace& op) {
    if (ctx.client == ClientId{}) return Error(Code::Invalid, "a claim needs a client");
    for (const auto& [key, row] : collectRows<ClaimRows>(ctx.rows, OnlyKey{}))
        if (row.until <= ctx.now.age) ClaimRows::erase(ctx.rows, key);
    if (op.bytes > ClaimRows::get(ctx.rows, {ctx.client}).value_or(ClaimRow{}).bytes) {
        TRY(const auto others, read(ctx.reading(), GetClaims{ctx.client}));
        if (op.bytes > kMaxFileSize || others.bytes + op.bytes > op.free)
            return Error(Code::NoSpace, "other files have reserved the free space with fallocate");
    }
    if (op.bytes == 0) ClaimRows::erase(ctx.rows, {ctx.client});
    else ClaimRows::put(ctx.rows, {ctx.client}, {op.bytes, Age{ctx.now.age.value + kClaimLives}});
    return Done{};
}

} // namespace skua::shard
