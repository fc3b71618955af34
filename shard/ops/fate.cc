// Fate: a service asks about blocks that it has not been told of.
#include <algorithm>
#include "raft/replica/backup.h"
#include "shard/content/contents.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<Fate::Reply> read(const Reading& r, const Fate& op) {
    TRY(auto fates, contents::fates(r, op.service, op.blocks));
    // Written after the backup that this shard was restored from, perhaps.
    if (raft::Restored::has(r.rows, {})) std::ranges::replace(fates, FateOf::kDead, FateOf::kKeep);
    return Fate::Reply{std::move(fates)};
}

} // namespace skua::shard
