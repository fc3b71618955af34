#include "client/tree/volumes.h"

#include "cdc/messages.h"
#include "client/meta/directory_pages.h"
#include "client/tree/walker.h"
#include "client/vfs/paths/path.h"
#include "client/vfs/paths/path_error.h"

namespace skua::client {

namespace {

Task<Result<>> addTotalsOf(Metadata& metadata, ShardId shard, std::map<InodeId, shard::TotalsRow>& sums) {
    for (shard::GetVolumes request;;) {
        CO_TRY(const auto reply, co_await metadata.caller.query(groupOf(shard), request));
        for (const shard::VolumeTotals& one : reply.volumes) sums[one.volume] += one.totals;
        if (reply.end || reply.volumes.empty()) co_return Ok{};
        request.after = reply.volumes.back().volume;
    }
}

class PathFinder {
public:
    explicit PathFinder(Metadata& metadata) : metadata_(metadata) {}

    // NotFound: it is removed, or was moved meanwhile.
    Task<Result<std::string>> pathOf(InodeId dir) {
        std::string path;
        while (dir != metadata_.root() && path.size() < kLongest) {
            if (!names_.contains(dir)) {
                CO_TRY(const InodeId parent, co_await metadata_.inodes.getParent(dir));
                if (listed_.insert(parent).second) { CO_TRY_OK(co_await list(parent)); }
            }
            const auto name = names_.find(dir);
            if (name == names_.end()) co_return Error(Code::NotFound);
            path.insert(0, "/" + name->second.second);
            dir = name->second.first;
        }
        co_return path;
    }

private:
    static constexpr std::size_t kLongest = 1u << 20; // names of different moments can form a loop

    Task<Result<>> list(InodeId dir) {
        for (DirectoryPages pages(metadata_.inodes, dir); !pages.ended();) {
            CO_TRY(auto entries, co_await pages.next());
            for (shard::DirEntry& entry : entries)
                if (entry.inode.isDirectory()) names_[entry.inode] = {dir, std::move(entry.name)};
        }
        co_return Ok{};
    }

    Metadata& metadata_;
    std::map<InodeId, std::pair<InodeId, std::string>> names_; // of a directory: its parent, and its name there
    std::set<InodeId> listed_;
};

} // namespace

Task<Result<Attributes>> makeVolume(Client& client, std::string path, NewVolume wish) {
    CO_TRY(const Place place, co_await resolve(client.metadata, path, Follow::kNotLast));
    if (place.exists()) co_return pathError(Code::Exists, place.path + ": a volume begins as a new, empty directory");
    const cdc::MakeVolume request{{place.dir, place.name, wish.mode, wish.owner.uid, wish.owner.gid}, wish.quota};
    CO_TRY_AT(place.path, const auto reply, co_await client.metadata.coordinate(Feature::kVolumes, request));
    co_return reply.made;
}

Task<Result<>> removeVolume(Metadata& metadata, std::string path) {
    CO_TRY(const Place place, co_await resolveExisting(metadata, path, Follow::kNotLast));
    if (place.name.empty()) co_return Error(Code::Invalid, "/ cannot be removed");
    const cdc::RemoveVolume request{{place.dir, place.name}};
    CO_TRY_OK_AT(place.path, co_await metadata.leases.mutate(kCoordinatorGroup, request));
    co_return Ok{};
}

Task<Result<>> checkOwnVolume(Metadata& metadata) {
    if (metadata.root() == kRoot) co_return Ok{};
    const auto top = co_await metadata.inodes.getAttr(metadata.root());
    if (top ? top->nlink > 0 : top.code() != Code::NotFound) co_return Ok{};
    co_return Error(Code::Stale, "the volume of the key '" + metadata.limits()->key + "' was removed");
}

Task<Result<InodeId>> volumeAt(Metadata& metadata, std::string path) {
    CO_TRY(const Place place, co_await resolveExisting(metadata, path, Follow::kLast));
    const InodeId top = place.attributes->inode;
    const shard::GetVolumes request{InodeId{top.value - 1}, 1};
    CO_TRY_AT(place.path, const auto reply, co_await metadata.caller.query(groupOf(top.shard()), request));
    if (!reply.volumes.empty() && reply.volumes[0].volume == top) co_return top;
    co_return pathError(Code::Invalid, place.path + " is not a volume; `skua volume list` shows all volumes");
}

Task<Result<std::map<InodeId, shard::TotalsRow>>> volumeTotals(Client& client) {
    std::map<InodeId, shard::TotalsRow> sums;
    Walker walker;
    TaskGroup shards;
    for (u16 n = 0; n < client.cluster.shards(); n++) {
        const ShardId shard{n};
        co_await walker.visit(shards, addTotalsOf(client.metadata, shard, sums));
    }
    CO_TRY_OK(co_await walker.join(shards));
    co_return sums;
}

Task<Result<std::map<InodeId, std::string>>> pathsOf(Metadata& metadata, std::vector<InodeId> dirs) {
    PathFinder finder(metadata);
    std::map<InodeId, std::string> paths;
    for (const InodeId dir : dirs) {
        auto path = co_await finder.pathOf(dir);
        if (path.code() != Code::NotFound) { CO_TRY(paths[dir], std::move(path)); }
    }
    co_return paths;
}

Task<Result<std::vector<Volume>>> listVolumes(Client& client) {
    CO_TRY(auto totals, co_await volumeTotals(client));
    std::vector<InodeId> tops;
    for (const auto& [top, _] : totals) tops.push_back(top);
    CO_TRY(const auto paths, co_await pathsOf(client.metadata, tops));
    std::vector<Volume> volumes;
    for (const auto& one : paths) {
        const auto policy = co_await client.metadata.policies.stored(one.first);
        if (policy.code() == Code::NotFound) continue;
        CO_TRY_OK_AT(one.second, policy);
        volumes.push_back({one.first, one.second, totals[one.first], {policy->own.quota_bytes, policy->own.quota_entries}});
    }
    std::ranges::sort(volumes, {}, &Volume::path);
    co_return volumes;
}

} // namespace skua::client
