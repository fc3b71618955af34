#include "client/tree/policy.h"

#include <algorithm>
#include "client/vfs/paths/path_error.h"

namespace skua::client {

Task<Result<DirectoryPolicy>> policyAt(Metadata& metadata, std::string path) {
    CO_TRY(const Place place, co_await resolveExisting(metadata, path, Follow::kLast));
    if (!place.isDirectory())
        co_return pathError(Code::NotDirectory, place.path + " is not a directory; only directories have policies");
    CO_TRY_AT(path, const auto policy, co_await metadata.getPolicy(place.attributes->inode));
    co_return DirectoryPolicy{place.attributes->inode, policy.own, policy.resolved};
}

Task<Result<QuotaUse>> quotaUse(Metadata& metadata, InodeId root) {
    CO_TRY(const shard::Quota quota, co_await metadata.quotas().get(root));
    co_return QuotaUse{quota.used.bytes, quota.used.inodes, quota.limit.bytes, quota.limit.inodes};
}

Task<bool> shardsKnowQuotas(Client& client) {
    const Monotonic until{client.clock.now().value + 20 * kSecond};
    for (u16 s = 0; s < client.cluster.shards();) {
        const auto known = co_await client.metadata.patched(ContentId::make(1, ShardId(s)));
        if (known.code() != Code::NotSupported) {
            s++;
            continue;
        }
        const bool soon = co_await client.metadata.features().comesSoon(Feature::kQuotas);
        if (!soon || client.clock.now() >= until) co_return false;
        Sleep nap(client.clock, 100 * kMillisecond);
        co_await nap;
    }
    co_return true;
}

} // namespace skua::client
