#include "shard/names/holds.h"
#include <algorithm>
#include "shard/names/expiry.h"
#include "shard/names/inodes.h"

namespace skua::shard::holds {

void put(Context& ctx, u64 id, ClientId client) {
    const HoldKey key{id, client};
    const bool directory = InodeId{id}.isDirectory() && ctx.now.has(Feature::kDirectoryHolds);
    const Age until{ctx.now.age.value + (directory ? kDirectoryHoldFor : kHoldFor)};
    if (auto old = Holds::get(ctx.rows, key)) expiry::unfile(ctx, Due::at(old->until), ExpiryKind::kHold, id, client.value);
    Holds::put(ctx.rows, key, {until});
    expiry::file(ctx, Due::at(until), ExpiryKind::kHold, id, client.value);
}

void release(Context& ctx, u64 id, ClientId client) {
    const HoldKey key{id, client};
    auto old = Holds::get(ctx.rows, key);
    if (!old) return;
    expiry::unfile(ctx, Due::at(old->until), ExpiryKind::kHold, id, client.value);
    expire(ctx, key);
}

std::optional<Age> heldUntil(const Context& ctx, u64 id) {
    std::optional<Age> last;
    forEachRow<Holds>(ctx.rows, HoldPrefix{id}, [&](const HoldKey&, const HoldRow& row) {
        if (row.until > ctx.now.age) last = std::max(last.value_or(Age{}), row.until);
    });
    return last;
}

bool heldByAnother(const Context& ctx, InodeId id) {
    const auto by_another = [&](const HoldKey& key, const HoldRow& row) {
        return row.until > ctx.now.age && key.client != ctx.client;
    };
    return anyRow<Holds>(ctx.rows, HoldPrefix{id.value}, by_another);
}

void expire(Context& ctx, const HoldKey& key) {
    Holds::erase(ctx.rows, key);
    inodes::reconsider(ctx, InodeId{key.id});
}

} // namespace skua::shard::holds
