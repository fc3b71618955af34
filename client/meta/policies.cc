#include "client/meta/policies.h"

#include "core/data/geometry.h"

namespace skua::client {

Task<Result<shard::GetPolicy::Reply>> Policies::stored(InodeId dir) {
    shard::GetPolicy request{dir};
    co_return co_await leases_.query(groupOf(dir.shard()), request);
}

Task<Result<Policy>> Policies::of(InodeId dir, bool fresh) {
    constexpr u64 kRemember = 10 * kSecond, kRememberInDoubt = 250 * kMillisecond;
    constexpr u32 kTinyFile = 256; // its row of a span would be about as large
    if (auto known = known_.find(dir.value);
        !fresh && known != known_.end() &&
        clock_.now().value - known->second.at.value < (known->second.doubted ? kRememberInDoubt : kRemember))
        co_return known->second.policy;
    CO_TRY(auto reply, co_await stored(dir));
    if (known_.size() >= kMostPolicies) known_.clear();
    Policy policy = geometry::inherit(reply.resolved, cluster_.defaultPolicy());
    if (reply.tight) policy.inline_most = std::min(policy.inline_most, kTinyFile + 1);
    known_[dir.value] = Remembered{policy, clock_.now()};
    co_return policy;
}

void Policies::doubt(InodeId dir) {
    if (const auto known = known_.find(dir.value); known != known_.end()) known->second.doubted = true;
}

const Policy& Policies::lastOf(InodeId dir) const {
    const auto known = known_.find(dir.value);
    return known == known_.end() ? cluster_.defaultPolicy() : known->second.policy;
}

void Policies::inherit(InodeId made, InodeId parent) {
    if (known_.contains(parent.value) && known_.size() < kMostPolicies) known_[made.value] = known_[parent.value];
}

Task<Result<shard::KeptAsIn>> Policies::keptAsIn(InodeId dir, std::shared_ptr<Reservation> at_shard) {
    shard::KeptAsIn kept;
    if (dir.none() || !at_shard || !at_shard->has(Feature::kOwnRetention)) co_return kept;
    kept.dir = dir;
    if (dir.shard() == at_shard->shard) co_return kept;
    const auto policy = co_await of(dir);
    if (policy) kept.retention = policy->retention;
    else if (policy.code() != Code::NotFound) co_return policy.error();
    co_return kept;
}

} // namespace skua::client
