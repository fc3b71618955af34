// ServiceContents: what has blocks on a service, for repair and drain; service 0: blocks owed or bad.
#include <algorithm>
#include "shard/ops/apply.h"

namespace skua::shard {

template <>
Result<ServiceContents::Reply> read(const Reading& r, const ServiceContents& op) {
    const Page<OnServices> page{.from = OnServiceKey{op.service, {op.after.value + 1}}, .most = std::clamp(op.limit, 1u, 4'096u)};
    ServiceContents::Reply reply;
    const auto take = [&](const OnServiceKey& key, const OnService&) { reply.contents.push_back(key.content); };
    reply.end = !visitPage(r.rows, ServicePrefix{op.service}, page, take);
    return reply;
}

} // namespace skua::shard
