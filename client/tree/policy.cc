#include "client/tree/policy.h"

#include <algorithm>
#include "client/tree/walker.h"
#include "client/vfs/paths/path_error.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

// A confined key cannot read the policy above its volume, and knows only what the top directory inherits.
Policy inheritedPart(const shard::GetPolicy::Reply& top) {
    Policy above = top.resolved;
    const auto keep = [](auto& inherited, const auto& own) {
        if (own != std::remove_cvref_t<decltype(own)>{}) inherited = {};
    };
    above.fields([&](auto&... inherited) { top.own.fields([&](const auto&... own) { (keep(inherited, own), ...); }); });
    return above;
}

// Gives directories what they now inherit. One that is made meanwhile copies what its parent has then.
class Inheritance {
public:
    Inheritance(Metadata& metadata, bool with_files) : metadata_(metadata), withFiles_(with_files) {}

    Task<Result<>> passDown(const Walker::Directory& dir, const Policy& policy) {
        Walker::Visitor visitor;
        if (withFiles_) visitor.page = [&](const auto& entries) { return joinQuota(policy.quota_root, entries); };
        visitor.directory = [&](std::string name, InodeId inode) { return inherit(dir.below(name, inode), policy); };
        co_return co_await walker_.eachEntry(metadata_.inodes, dir, visitor);
    }

    u64 changed = 0;

private:
    Task<Result<>> inherit(Walker::Directory dir, const Policy& parent) {
        const auto has = co_await metadata_.policies.stored(dir.id);
        if (has.code() == Code::NotFound) co_return Ok{};
        CO_TRY_OK(has);
        const shard::SetPolicy request{dir.id, std::nullopt, geometry::inherit(has->own, parent), has->resolved.commit != 0};
        if (!(request.resolved == has->resolved)) {
            const auto set = co_await metadata_.leases.mutate(groupOf(dir.id.shard()), request);
            if (set.code() != Code::NotFound) CO_TRY_OK(set);
            changed++;
        }
        co_return co_await passDown(dir, request.resolved);
    }

    Task<Result<>> joinQuota(InodeId root, const std::vector<shard::DirEntry>& entries) {
        std::map<ShardId, shard::JoinQuota> requests;
        for (const shard::DirEntry& entry : entries)
            if (!entry.inode.isDirectory()) requests[entry.inode.shard()].inodes.push_back(entry.inode);
        for (auto& request : requests) {
            request.second.root = root;
            CO_TRY_OK(co_await metadata_.leases.mutate(groupOf(request.first), std::move(request.second)));
        }
        co_return Ok{};
    }

    Metadata& metadata_;
    const bool withFiles_;
    Walker walker_;
};

} // namespace

Task<Result<u64>> setPolicy(Metadata& metadata, InodeId dir, Policy own, bool with_files) {
    if (std::string why = geometry::objection(own); !why.empty()) co_return Error(Code::Invalid, why);
    CO_TRY(auto before, co_await metadata.policies.stored(dir));
    Policy defaults = metadata.cluster.defaultPolicy();
    defaults.commit = 0; // Directories store only what somebody has set.
    Policy parent;       // the root inherits from the policy that its shard was formatted with
    if (dir != kRoot && dir == metadata.root()) {
        parent = geometry::inherit(inheritedPart(before), defaults);
    } else if (dir != kRoot) {
        CO_TRY(InodeId above, co_await metadata.inodes.getParent(dir));
        CO_TRY(auto of_parent, co_await metadata.policies.stored(above));
        parent = geometry::inherit(of_parent.resolved, defaults);
    }
    const shard::SetPolicy request{dir, own, geometry::inherit(own, parent), before.resolved.commit != 0};
    CO_TRY_OK(co_await metadata.leases.mutate(groupOf(dir.shard()), request));
    metadata.policies.forgetAll();
    CO_TRY(const auto after, co_await metadata.policies.stored(dir));
    Inheritance inheritance(metadata, with_files);
    const Walker::Directory top{dir, ""};
    CO_TRY_OK(co_await inheritance.passDown(top, after.resolved));
    co_return inheritance.changed + 1;
}

Task<Result<DirectoryPolicy>> policyAt(Metadata& metadata, std::string path) {
    CO_TRY(const Place place, co_await resolveExisting(metadata, path, Follow::kLast));
    if (!place.isDirectory())
        co_return pathError(Code::NotDirectory, place.path + " is not a directory; only directories have policies");
    CO_TRY_AT(path, const auto policy, co_await metadata.policies.stored(place.attributes->inode));
    co_return DirectoryPolicy{place.attributes->inode, policy.own, policy.resolved};
}

Task<Result<QuotaUse>> quotaUse(Metadata& metadata, InodeId root) {
    CO_TRY(const shard::Quota quota, co_await metadata.quotas.get(root));
    co_return QuotaUse{quota.used.bytes, quota.used.inodes, quota.limit.bytes, quota.limit.inodes};
}

Task<bool> shardsKnowQuotas(Client& client) {
    int look = 0;
    for (u16 s = 0; s < client.cluster.shards();) {
        const auto known = co_await client.metadata.contents.patched(ContentId::make(1, ShardId(s)));
        if (known.code() != Code::NotSupported) {
            s++;
            continue;
        }
        const bool again = co_await client.metadata.features.pauseFor(Feature::kQuotas, ++look);
        if (!again) co_return false;
    }
    co_return true;
}

} // namespace skua::client
