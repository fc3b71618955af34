#include "client/admin/backup_snapshots.h"

#include <unistd.h>
#include <filesystem>
#include <ranges>
#include "client/tree/snapshots/snapshots.h"

namespace skua::admin {

namespace {

namespace fs = std::filesystem;

std::string noteOfMachine() {
    std::array<char, 256> host{};
    (void)::gethostname(host.data(), host.size() - 1);
    return "backup " + std::string(host.data()) + ":";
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
    const std::string note = noteOfMachine() + wholePath(file).string();
    const auto volumes = co_await client::allVolumes(client);
    BackupSnapshots all;
    if (!volumes) all.outcome = volumes.error();
    if (!volumes) co_return all;
    for (const client::VolumeRef& volume : *volumes) {
        const auto made = co_await client::createSnapshotNow(client, volume, "backup", note);
        if (made) all.taken.emplace_back(volume, made->name);
        else if (all.outcome) all.outcome = made.error();
    }
    co_return all;
}

Task<> dropSnapshots(client::Client& client, BackupSnapshots snapshots) {
    for (const auto& one : snapshots.taken) { (void)co_await client::deleteSnapshot(client, one.first, one.second); }
    co_return Ok{};
}

Task<Result<>> dropSnapshotsOfOldBackups(client::Client& client, std::string file, bool written) {
    const std::string machine = noteOfMachine();
    const fs::path own = wholePath(file);
    CO_TRY(const auto volumes, co_await client::allVolumes(client));
    for (const client::VolumeRef& volume : volumes) {
        CO_TRY(const client::SnapshotList list, co_await client::listSnapshots(client, volume));
        bool newest = true;
        for (const client::SnapshotInfo& one : std::views::reverse(list.snapshots)) {
            const fs::path its = one.note.starts_with(machine) ? one.note.substr(machine.size()) : "";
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
