// FindGarbage, TakeGarbage: blocks that a service may erase. Asked again until it says DoneGarbage.
#include <algorithm>
#include "raft/replica/backup.h"
#include "shard/content/contents.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<FindGarbage::Reply> read(const Reading& r, const FindGarbage& op) {
    if (op.disks.size() > 4'096) return Error(Code::TooLarge, "at most 4096 disks can be asked about at once");
    FindGarbage::Reply reply;
    if (raft::Restored::has(r.rows, {})) return reply;
    for (const BlockServiceId disk : op.disks)
        if (anyRow<Garbage>(r.rows, ServicePrefix{disk})) reply.disks.push_back(disk);
    return reply;
}

template <>
Result<TakeGarbage::Reply> read(const Reading& r, const TakeGarbage& op) {
    const std::size_t limit = std::clamp(op.limit, 1u, contents::kMostGarbage);
    TakeGarbage::Reply reply;
    if (raft::Restored::has(r.rows, {})) return reply; // files may have been brought back since the backup
    for (const auto& [key, _] : collectRows<Garbage>(r.rows, ServicePrefix{op.service}, {.most = limit}))
        reply.blocks.push_back(key.block);
    return reply;
}

} // namespace skua::shard
