// GetRepairs: which disks the rows refer to. The rest of the answer is the leader's memory (repairs.h).
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<GetRepairs::Reply> read(const Reading& r, const GetRepairs& op) {
    if (op.disks.size() > 4'096) return Error(Code::TooLarge, "at most 4096 disks can be asked about at once");
    GetRepairs::Reply reply;
    for (const BlockServiceId disk : op.disks) reply.referred.push_back(anyRow<OnServices>(r.rows, ServicePrefix{disk}));
    return reply;
}

} // namespace skua::shard
