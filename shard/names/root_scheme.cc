#include "shard/names/root_scheme.h"

#include "shard/schema.h"

namespace skua::shard {

namespace {
constexpr u64 kCompareSchemesEvery = 200 * kMillisecond;
constexpr u64 kNewMapWithin = kSecond;
} // namespace

void RootScheme::report(const store::Reader& rows, const Disks& disks, Age now, raft::Leader& leader, u64& last_token) {
    if (token_ != 0 || now < nextLook_ || disks.policy().scheme.empty()) return;
    nextLook_ = {now.value + kCompareSchemesEvery};
    const auto root = Inodes::get(rows, {kRoot});
    if (!root || !root->directory) return;
    registry::SetDefaultPolicy request{disks.policy()};
    request.policy.scheme = root->directory->resolved.scheme;
    request.policy.cell = root->directory->resolved.cell;
    request.policy.span = root->directory->resolved.span;
    if (request.policy == disks.policy()) return;
    token_ = ++last_token;
    leader.call(kRegistryGroup, net::encodeRequest(request), token_);
}

// After a refusal the map still differs, and the next look repeats the request.
void RootScheme::heard(u64 token, Age now) {
    if (token != token_) return;
    token_ = 0;
    nextLook_ = {now.value + kNewMapWithin};
}

} // namespace skua::shard
