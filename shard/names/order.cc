#include "shard/names/order.h"

#include <algorithm>
#include "shard/names/expiry.h"

namespace skua::shard::order {

std::vector<Name> read(const store::Reader& rows, InodeId id, const Directory& dir, const std::string& from, std::size_t most) {
    std::vector<Name> names;
    if (dir.entries == 0) return names;
    if (dir.order == Order::kComplete) {
        const auto take = [&](const OrderedKey& at, const OrderedRow& row) {
            names.push_back({at.key, row.target});
            return names.size() < most;
        };
        Ordered::scan(rows, DirPrefix{id}, take, OrderedKey{id, from});
        return names;
    }
    forEachRow<Entries>(rows, DirPrefix{id}, [&](const EntryKey& at, const Entry& entry) {
        if (std::string key = keyOf(at.name, entry.target); !entry.target.none() && key >= from)
            names.push_back({std::move(key), entry.target});
    });
    std::ranges::sort(names, {}, &Name::key);
    return names;
}

void buildFrom(Context& ctx, const EntryKey& from) {
    const InodeId dir = from.dir;
    auto row = Inodes::get(ctx.rows, {dir});
    if (!row || !row->directory) return;
    std::vector<Name> names;
    std::optional<EntryKey> next;
    const auto take = [&](const EntryKey& at, const Entry& entry) {
        if (ctx.bulk++ >= kMostBulk) next = at;
        else if (!entry.target.none()) names.push_back({keyOf(at.name, entry.target), entry.target});
        return !next;
    };
    Entries::scan(ctx.rows, DirPrefix{dir}, take, from);
    for (const Name& name : names) Ordered::put(ctx.rows, {dir, name.key}, {name.target});
    if (next) {
        expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kOrdering, dir.value, next->hash, next->name);
        return;
    }
    row->directory->order = Order::kComplete;
    Inodes::put(ctx.rows, {dir}, *row);
}

} // namespace skua::shard::order
