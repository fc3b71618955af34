// AddShards, OpenShards: the cluster gets more shards (growth.h).
#include <fmt/format.h>
#include "registry/ops/apply.h"

namespace skua::registry {

template <>
Result<AddShards::Reply> apply(Context& c, const AddShards& op) {
    if (op.to <= op.from || op.to > kMostShards)
        return Error(Code::Invalid, fmt::format("a cluster can only get more shards, and has at most {}", kMostShards));
    if (c.meta.config.awaits_restore) return Error(Code::Conflict, "the cluster waits for `skua admin restore` to finish");
    if (const auto adding = Adding::get(c.rows, {})) {
        if (adding->shards == op.to) return Done{};
        return Error(Code::Conflict, fmt::format("the cluster is still growing to {} shards; wait until `skua status` shows them",
                                                 adding->shards));
    }
    if (op.from != c.meta.config.shards)
        return Error(Code::Conflict, fmt::format("the cluster has {} shards by now", c.meta.config.shards));
    Adding::put(c.rows, {}, {op.to, c.meta.config.policy});
    c.changed();
    return Done{};
}

template <>
Result<OpenShards::Reply> apply(Context& c, const OpenShards& op) {
    const auto adding = Adding::get(c.rows, {});
    if (!adding || adding->shards != op.shards) return Done{};
    c.meta.config.shards = op.shards;
    Adding::erase(c.rows, {});
    c.changed();
    return Done{};
}

} // namespace skua::registry
