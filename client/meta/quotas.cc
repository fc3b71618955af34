#include "client/meta/quotas.h"

namespace skua::client {

Task<Result<shard::Quota>> Quotas::get(InodeId root, u64 max_age_ns) {
    constexpr std::size_t kMostQuotas = 4096;
    if (const auto at = heard_.find(root); at != heard_.end() && clock_.now().value < at->second.at.value + max_age_ns)
        co_return at->second.quota;
    const shard::GetQuota ask{root};
    CO_TRY(const shard::Quota quota, co_await caller_.query(groupOf(root.shard()), ask));
    if (heard_.size() >= kMostQuotas) heard_.clear();
    heard_[root] = {quota, clock_.now()};
    co_return quota;
}

const shard::Quota* Quotas::last(InodeId root) const {
    const auto at = heard_.find(root);
    return at == heard_.end() ? nullptr : &at->second.quota;
}

Task<Result<>> Quotas::check(InodeId root, shard::Amount more) {
    if (root.none()) co_return Ok{};
    CO_TRY(shard::Quota quota, co_await get(root));
    if (shard::checkQuota(quota, more)) co_return Ok{};
    CO_TRY(quota, co_await get(root, 0));
    co_return shard::checkQuota(quota, more);
}

void Quotas::used(InodeId root, shard::Amount more) {
    const auto at = heard_.find(root);
    if (at == heard_.end()) return;
    at->second.quota.used.bytes += more.bytes;
    at->second.quota.used.inodes += more.inodes;
}

} // namespace skua::client
