#include "shard/content/small_contents.h"

namespace skua::shard::small {

void set(Context& ctx, Inode& row, const std::optional<Bytes>& bytes) {
    const bool apart = bytes && bytes->value.size() > kMostInRow && ctx.now.has(Feature::kContentsApart);
    if (apart) SmallContents::put(ctx.rows, {row.content}, {*bytes});
    else if (row.apart) SmallContents::erase(ctx.rows, {row.content});
    row.apart = apart;
    row.inline_bytes.reset();
    if (!apart) row.inline_bytes = bytes;
}

} // namespace skua::shard::small
