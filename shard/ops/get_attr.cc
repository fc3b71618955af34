#include "shard/names/inodes.h"
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<GetAttr::Reply> read<GetAttr>(const Reading& r, const GetAttr& op) {
    constexpr std::size_t kMostAttributes = 4096;
    if (op.inodes.size() > kMostAttributes) return Error(Code::Invalid, "at most 4096 inodes at once");
    GetAttr::Reply reply;
    reply.attributes.reserve(op.inodes.size());
    for (InodeId id : op.inodes) reply.attributes.push_back(inodes::attributesHere(r.config, r.rows, id));
    return reply;
}

} // namespace skua::shard
