#include "client/admin/backup/backup_snapshots.h"

#include <filesystem>
#include <fstream>
#include <iomanip>
#include <ranges>
#include "client/admin/calls.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/base/random.h"
#include "core/data/backup.h"

namespace skua::admin {

namespace {

namespace fs = std::filesystem;

constexpr std::size_t kMostBesideBackups = cdc::kMostSnapshots - 16; // Mirrors, promotions and restores need the rest.

// A file in the folder identifies it. Host names change with containers, and the same path is empty while its disk is unmounted.
Result<std::string> noteOfFolder(const fs::path& folder) {
    const fs::path path = folder / ".skua-backups";
    std::string id;
    const auto read = [&] { return static_cast<bool>(std::ifstream(path) >> std::setw(16) >> id); };
    const Result<> made =
        read() ? Ok{} : durable::writeFile(path, toHex(randomFromKernel()) + "\n", durable::kShared, durable::If::kMissing);
    if (!made && made.code() != Code::Exists) return made.error();
    if (!read()) return Error(Code::Io, path.string() + " is empty or cannot be read");
    return "backup " + id + ":";
}

Task<Result<client::SnapshotInfo>> snapshotIfRoom(client::Client& client, client::VolumeRef volume, std::string note) {
    CO_TRY(const client::SnapshotList list, co_await client::listSnapshots(client, volume));
    if (list.snapshots.size() >= kMostBesideBackups)
        co_return client::pathError(Code::TooLarge,
                                    volume.path + " has 240 snapshots or more; remove older backups, or delete snapshots");
    co_return co_await client::createSnapshotNow(client, volume, "backup", note);
}

fs::path wholePath(const std::string& file) {
    std::error_code ec;
    return fs::weakly_canonical(fs::absolute(file, ec), ec);
}

// A file that cannot be looked at may still be there.
bool isGone(const fs::path& file) {
    std::error_code ec;
    return fs::status(file, ec).type() == fs::file_type::not_found;
}

} // namespace

Task<BackupSnapshots> snapshotForBackup(client::Client& client, std::string file) {
    const auto folder = noteOfFolder(wholePath(file).parent_path());
    const auto volumes = co_await client::allVolumes(client);
    BackupSnapshots all;
    if (!volumes) all.outcome = volumes.error();
    if (!folder) all.outcome = folder.error();
    if (!all.outcome) co_return all;
    const std::string note = *folder + wholePath(file).string();
    for (const client::VolumeRef& volume : *volumes) {
        const auto made = co_await snapshotIfRoom(client, volume, note);
        if (made) all.taken.emplace_back(volume, made->name);
        else if (all.outcome) all.outcome = made.error();
    }
    co_return all;
}

Task<> dropSnapshots(client::Client& client, BackupSnapshots snapshots) {
    for (const auto& one : snapshots.taken) { (void)co_await client::deleteSnapshot(client, one.first, one.second); }
}

Task<Result<>> dropSnapshotsOfOldBackups(client::Client& client, std::string file, bool written) {
    CO_TRY(const auto restored, co_await askGroup<backup::GetRestored>(client, groupOf(kRoot.shard())));
    if (restored.restoring != 0 || !restored.confirmed) co_return Ok{};
    const fs::path own = wholePath(file);
    CO_TRY(const std::string folder, noteOfFolder(own.parent_path()));
    CO_TRY(const auto volumes, co_await client::allVolumes(client));
    for (const client::VolumeRef& volume : volumes) {
        CO_TRY(const client::SnapshotList list, co_await client::listSnapshots(client, volume));
        bool newest = true;
        for (const client::SnapshotInfo& one : std::views::reverse(list.snapshots)) {
            const fs::path its = one.note.starts_with(folder) ? one.note.substr(folder.size()) : "";
            if (its.parent_path() != own.parent_path()) continue;
            const bool replaced = its == own && !std::exchange(newest, false) && written;
            // Another backup into this folder may be under way.
            const bool gone = isGone(its) && (its == own || isGone(its.string() + ".new"));
            if (replaced || gone) { CO_TRY_OK(co_await client::deleteSnapshot(client, volume, one.name)); }
        }
    }
    co_return Ok{};
}

} // namespace skua::admin
