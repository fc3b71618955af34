// SetDefaultPolicy: the policy in the map, by which servers and clients judge the cluster's space. shard/names/root_scheme.h
// sends it.
#include "registry/ops/apply.h"

namespace skua::registry {

namespace {
constexpr std::size_t kMaxSteps = 16;
}

template <>
Result<SetDefaultPolicy::Reply> apply(Context& c, const SetDefaultPolicy& op) {
    if (op.policy.scheme.empty() || op.policy.scheme.size() > kMaxSteps)
        return Error(Code::Invalid, "a scheme has 1 to 16 steps");
    for (const SchemeStep& step : op.policy.scheme)
        if (step.data == 0 || step.data > kMaxData || step.parity > kMaxParity)
            return Error(Code::Invalid, "a scheme has 1 to 32 data and up to 8 parity blocks");
    // Each member of a group is told its format by itself, and all must be told the same.
    if (firstThat<Groups>(c.rows, [](const GroupRow& row) { return !row.formatted && row.id != kRegistryGroup; }))
        return Error(Code::Locked, "groups are being made");
    c.meta.config.policy = op.policy;
    c.changed();
    return Done{};
}

} // namespace skua::registry
