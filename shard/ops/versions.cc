#include "core/data/names.h"
#include "shard/names/entries.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

// Of a removed directory too: its past can still be looked at.
template <>
Result<Versions::Reply> read<Versions>(const Reading& r, const Versions& op) {
    constexpr std::size_t kMostVersions = 1024;
    TRY_OK(checkName(op.name));
    TRY_OK(inodes::loadDirectory(r.config, r.rows, op.dir));
    Versions::Reply reply;
    const PastNamePrefix name{op.dir, hashOfName(op.name), op.name};
    for (const auto& [key, row] : collectRows<PastEntries>(r.rows, name, {.most = kMostVersions}))
        reply.entries.push_back(entries::show(r.config, r.rows, key, row));
    return reply;
}

} // namespace skua::shard
