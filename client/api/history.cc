// The calls of skua.h on past versions and snapshots.
#include "client/api/connection.h"
#include "client/tree/snapshots/snapshots.h"
#include "client/tree/undelete.h"
#include "client/vfs/paths/file_time.h"

namespace skua::api {

namespace {

skua_time timeAt(Wall wall) { return timeFrom(client::timeOf(wall)); }
std::string absolute(const std::string& path) { return path.empty() || path.starts_with('/') ? path : "/" + path; }

// Returns the length of the array, which is for skua_free().
template <class T>
i64 performForArray(T** array, skua_fs* fs, Task<Result<std::vector<T>>> (*work)(Request&, std::string), const char* path) {
    if (!array) return missingArgument();
    *array = nullptr;
    std::vector<T> all;
    if (const int failed = performInto(all, fs, work, path)) return failed;
    *array = static_cast<T*>(std::malloc(all.size() * sizeof(T) + 1));
    if (!*array) return fail(ENOMEM, "out of memory");
    std::ranges::copy(all, *array);
    return std::ssize(all);
}

Task<Result<std::vector<skua_version>>> versionsOf(Request& request, std::string path) {
    CO_TRY(const auto versions, co_await request.session->whole.versions(absolute(path)));
    std::vector<skua_version> all;
    for (const client::Version& v : versions)
        all.push_back({all.size() + 1, v.size, v.directory, 0, timeAt(v.mtime), timeAt(v.until), timeAt(v.purge), {}});
    co_return all;
}

Task<Result<>> restoreVersion(Request& request, std::string path, u64 number, std::string to) {
    const client::UndeleteRequest wanted{absolute(path), absolute(to), number};
    CO_TRY_OK(co_await client::undelete(request.session->whole, wanted));
    co_return Ok{};
}

Task<Result<>> takeSnapshot(Request& request, std::string path, std::string name) {
    client::Client& client = request.session->vfs.client;
    CO_TRY(const auto volume, co_await client::findVolume(client, absolute(path)));
    const std::string note;
    CO_TRY_OK(co_await client::createSnapshot(client, volume, name, note));
    co_return Ok{};
}

Task<Result<>> dropSnapshot(Request& request, std::string path, std::string name) {
    client::Client& client = request.session->vfs.client;
    CO_TRY(const auto volume, co_await client::findVolume(client, absolute(path)));
    co_return co_await client::deleteSnapshot(client, volume, name);
}

Task<Result<std::vector<skua_snapshot>>> snapshotsOf(Request& request, std::string path) {
    client::Client& client = request.session->vfs.client;
    CO_TRY(const auto volume, co_await client::findVolume(client, absolute(path)));
    CO_TRY(const auto list, co_await client::listSnapshots(client, volume));
    std::vector<skua_snapshot> all;
    for (const client::SnapshotInfo& snapshot : list.snapshots) {
        skua_snapshot& one = all.emplace_back();
        one.taken = timeAt(snapshot.taken);
        snapshot.name.copy(one.name, sizeof one.name - 1);
    }
    co_return all;
}

} // namespace

} // namespace skua::api

using namespace skua::api;

int64_t skua_versions(skua_fs* fs, const char* path, skua_version** versions) {
    return performForArray(versions, fs, versionsOf, path);
}

int skua_undelete(skua_fs* fs, const char* path, uint64_t number, const char* to) {
    return perform(fs, restoreVersion, path, number, to ? to : "");
}

int skua_create_snapshot(skua_fs* fs, const char* volume, const char* name) { return perform(fs, takeSnapshot, volume, name); }

int skua_delete_snapshot(skua_fs* fs, const char* volume, const char* name) { return perform(fs, dropSnapshot, volume, name); }

int64_t skua_snapshots(skua_fs* fs, const char* volume, skua_snapshot** snapshots) {
    return performForArray(snapshots, fs, snapshotsOf, volume);
}
