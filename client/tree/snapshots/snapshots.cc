#include "client/tree/snapshots/snapshots.h"

#include "client/meta/directory_pages.h"
#include "client/meta/in_parallel.h"
#include "client/tree/volumes.h"
#include "client/vfs/paths/path_error.h"
#include "core/data/names.h"
#include "core/data/time_name.h"

namespace skua::client {

namespace {

constexpr int kAttempts = 4;
constexpr u64 kLookAgain = 200 * kMillisecond;

template <class Request>
Task<Result<typename Request::Reply>> changeSnapshots(Client& client, Request request) {
    auto reply = co_await client.metadata.coordinate(Feature::kSnapshots, request);
    client.metadata.snapshots.forgetNames(request.volume);
    co_return reply;
}

} // namespace

Task<Result<VolumeRef>> findVolume(Client& client, std::string path) {
    CO_TRY(const Place place, co_await resolveExisting(client.metadata, path, Follow::kLast));
    const shard::GetVolumeOf request{place.attributes->inode};
    const Error other(Code::Invalid, place.path + " is not a volume; use /, or one that `skua volume list` shows");
    if (isAlias(request.inode)) co_return other;
    const auto in = co_await client.metadata.caller.query(groupOf(request.inode.shard()), request);
    if (in.code() == Code::NotSupported || in.code() == Code::Invalid)
        co_return Error(Code::NotSupported,
                        "snapshots need level 11; `skua admin upgrade` says how to raise the cluster's level");
    CO_TRY_OK_AT(place.path, in);
    const VolumeRef volume{in->volume, place.path};
    if (volume.top() != request.inode) co_return other;
    co_return volume;
}

Task<Result<std::vector<VolumeRef>>> allVolumes(Client& client) {
    CO_TRY(const auto others, co_await listVolumes(client));
    std::vector<VolumeRef> all{{{}, "/"}};
    for (const Volume& other : others) all.push_back({other.id, other.path});
    co_return all;
}

Task<Result<SnapshotInfo>> createSnapshot(Client& client, VolumeRef volume, std::string name, std::string note) {
    const std::string path = joinPath(joinPath(volume.path, kSnapshotsName), name);
    CO_TRY_OK_AT(path, checkName(name));
    const cdc::CreateSnapshot request{volume.id, name, note};
    for (int attempt = 1;; attempt++) {
        const auto made = co_await changeSnapshots(client, request);
        if (made) co_return made;
        if (made.code() != Code::Conflict) co_return withPath(made.error(), path);
        if (attempt == kAttempts)
            co_return withPath(Error(Code::Unavailable, "no snapshot was taken: " + made.error().detail), volume.path);
        co_await sleepFor(client.clock, attempt * attempt * kLookAgain); // Writers get their turn.
    }
}

Task<Result<SnapshotInfo>> createSnapshotNow(Client& client, VolumeRef volume, std::string prefix, std::string note) {
    const std::string name = timeName(prefix, client.clock.wall());
    for (std::size_t n = 1;; n++) {
        const std::string unique = n == 1 ? name : name + "-" + std::to_string(n);
        auto made = co_await createSnapshot(client, volume, unique, note);
        if (made.code() != Code::Exists || n > cdc::kMostSnapshots) co_return made;
    }
}

Task<Result<>> deleteSnapshot(Client& client, VolumeRef volume, std::string name) {
    const std::string path = joinPath(joinPath(volume.path, kSnapshotsName), name);
    CO_TRY_OK_AT(path, checkName(name));
    const cdc::DeleteSnapshot request{volume.id, name};
    CO_TRY_OK_AT(path, co_await changeSnapshots(client, request));
    co_return Ok{};
}

Task<Result<SnapshotList>> listSnapshots(Client& client, VolumeRef volume) {
    const cdc::ListSnapshots request{volume.id};
    CO_TRY_AT(volume.path, SnapshotList list, co_await client.metadata.caller.query(kCoordinatorGroup, request));
    co_return list;
}

Task<Result<SnapshotInfo>> findSnapshot(Client& client, VolumeRef volume, std::string name) {
    CO_TRY(const SnapshotList list, co_await listSnapshots(client, volume));
    const auto found = std::ranges::find(list.snapshots, name, &SnapshotInfo::name);
    if (found != list.snapshots.end()) co_return *found;
    co_return Error(Code::NotFound,
                    "the snapshot '" + name + "' of " + lastBytes(volume.path, 80) + "; `skua snapshot list` shows all");
}

Task<Result<>> setSchedule(Client& client, VolumeRef volume, ScheduleChange change) {
    change.volume = volume.id;
    CO_TRY_OK_AT(volume.path, co_await changeSnapshots(client, change));
    co_return Ok{};
}

Task<Result<SnapshotState>> inspectSnapshots(Client& client, VolumeRef volume) {
    SnapshotState state;
    CO_TRY(state.list, co_await listSnapshots(client, volume));
    const shard::GetSnapshots request{volume.id};
    const auto replies = co_await queryEachShard(client.metadata.caller, client.cluster.shards(), request);
    for (std::size_t n = 0; n < replies.size(); n++) {
        if (replies[n].code() == Code::NotSupported) continue;
        CO_TRY_AT(volume.path, const auto reply, replies[n]);
        state.kept_bytes += reply.kept_bytes;
        for (const SnapshotInfo& one : state.list.snapshots)
            if (n < one.shards && !std::ranges::binary_search(reply.snapshots, one.id)) state.incomplete.insert(one.id);
    }
    if (state.incomplete.empty()) co_return state;
    // They may have been deleted meanwhile.
    CO_TRY(state.list, co_await listSnapshots(client, volume));
    std::erase_if(state.incomplete,
                  [&](SnapshotId id) { return std::ranges::count(state.list.snapshots, id, &SnapshotInfo::id) == 0; });
    co_return state;
}

Task<bool> hasSnapshots(Metadata& metadata, std::string path) {
    for (;; path.resize(std::max<std::size_t>(path.rfind('/'), 1))) {
        const auto place = co_await resolveExisting(metadata, path, Follow::kLast);
        if (place && place->isDirectory()) {
            const auto index = co_await metadata.snapshots.indexOf(place->attributes->inode);
            co_return index.has_value();
        }
        if (path.size() <= 1 || !path.starts_with('/')) co_return false;
    }
}

Task<Result<InodeId>> directoryInSnapshot(Metadata& metadata, std::string path) {
    const Error other(Code::Invalid, path + " is not a directory in a snapshot; write a path like /lab/.snapshots/NAME");
    if (!path.starts_with('/')) co_return other;
    CO_TRY(const Place place, co_await resolveExisting(metadata, path, Follow::kLast));
    if (!place.isDirectory() || !isFrozen(place.attributes->inode)) co_return other;
    co_return place.attributes->inode;
}

Task<Result<std::optional<Attributes>>> SnapshotTree::find(InodeId inode) const {
    std::optional<Attributes> found;
    if (inode.none() || inode.shard().value >= shards_) co_return found;
    const auto asked = co_await client.metadata.inodes.getAttr(alias(inode));
    if (asked.code() != Code::NotFound) { CO_TRY(found, asked); }
    co_return found;
}

Task<Result<std::vector<shard::DirEntry>>> entriesOf(Metadata& metadata, InodeId dir) {
    std::vector<shard::DirEntry> all;
    DirectoryPages pages(metadata.inodes, dir, Detail::kXattrs);
    CO_TRY_OK(co_await pages.rest(all));
    co_return all;
}

} // namespace skua::client
