#include "cdc/guard.h"

namespace skua::cdc {

namespace {

using net::Right;

// A request without a rule here does not compile.
struct Rules {
    const net::Limits& limits;

    Result<> operator()(MakeDir& op) const {
        TRY_OK(shard::squash(limits, op));
        return limits.need(Right::kWrite);
    }
    Result<> operator()(const Among<RemoveDir, Rename, Link, Exchange, UndeleteDir> auto&) const {
        return limits.need(Right::kWrite);
    }
    // A volume begins outside of its parent's quota if it has its own.
    Result<> operator()(MakeVolume& op) const {
        TRY_OK(limits.needAllVolumes());
        TRY_OK(limits.need(Right::kPolicy));
        if (op.quota != shard::Amount{}) TRY_OK(limits.need(Right::kQuota));
        return (*this)(op.top);
    }
    Result<> operator()(const RemoveVolume&) const {
        TRY_OK(limits.needAllVolumes());
        return limits.need(Right::kPolicy);
    }
    // A snapshot keeps old bytes as a retention does, and deleting it purges them.
    Result<> operator()(const CreateSnapshot& op) const { return needIn(op.volume, Right::kPolicy); }
    Result<> operator()(const DeleteSnapshot& op) const { return needIn(op.volume, Right::kPurge); }
    Result<> operator()(const SetSchedule& op) const {
        if (op.limit) TRY_OK(limits.need(Right::kQuota));
        if (op.series) TRY_OK(limits.need(Right::kPolicy));
        return needIn(op.volume, op.series ? Right::kPurge : Right::kQuota);
    }
    Result<> operator()(const ListSnapshots& op) const { return reach(op.volume); }
    Result<> operator()(const Among<Pending, Check> auto&) const { return limits.needAllVolumes(); }
    Result<> operator()(const Among<StepDone, WalkDone, SetShards, PhaseDone> auto&) const { return net::needsClusterKey(); }

    Result<> reach(InodeId volume) const { return volume == limits.volume ? Ok{} : limits.needAllVolumes(); }
    Result<> needIn(InodeId volume, Right right) const {
        TRY_OK(reach(volume));
        return limits.need(right);
    }
};

} // namespace

Result<> guard(const net::LimitsPtr& limits, Request& request) {
    if (!limits) return Ok{};
    return std::visit(Rules{*limits}, request);
}

} // namespace skua::cdc
