#include <algorithm>
#include "core/data/names.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<ListPast::Reply> read<ListPast>(const Reading& r, const ListPast& op) {
    constexpr u32 kMostListed = 4096;
    TRY_OK(inodes::loadDirectory(r.config, r.rows, op.dir));
    if (op.limit == 0) return Error(Code::Invalid, "a limit of 0 entries");
    std::optional<PastEntryKey> after;
    if (!op.after_name.empty()) {
        TRY_OK(checkName(op.after_name));
        after = entries::pastKeyOf(op.dir, op.after_name, op.after_until);
    }
    ListPast::Reply reply;
    const auto take = [&](const PastEntryKey& key, const PastEntryRow& row) {
        reply.entries.push_back(entries::show(r.config, r.rows, key, row));
        if (op.endings) reply.entries.back().ending = row.ending;
    };
    reply.end =
        !visitPage<PastEntries>(r.rows, DirPrefix{op.dir}, {.after = after, .most = std::min(op.limit, kMostListed)}, take);
    return reply;
}

} // namespace skua::shard
