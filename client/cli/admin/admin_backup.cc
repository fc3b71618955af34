// admin backup and admin restore: all metadata into one file, and back into empty metadata servers.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/admin/backup/backup.h"
#include "client/admin/backup/backup_snapshots.h"
#include "client/admin/keys.h"
#include "client/cli/admin/admin.h"
#include "client/cli/interrupt.h"

namespace skua::cli {

namespace {

struct Options {
    std::string path;
    bool confirm = false, force = false, snapshots = false, json = false;
};

Task<> note(Client& client, Wall taken) {
    const Result<> noted = co_await admin::noteBackup(client, taken);
    if (!noted) fail("the backup is complete, but `skua status` will not show it: " + told(noted.error()));
}

Task<Result<>> writeBackup(Client& client, Options o) {
    admin::removePartialBackups(o.path);
    CO_TRY(const auto file, admin::BackupWriter::create(admin::backupToWrite(o.path, client.clock.wall())));
    Temporary partial(file->partialPath()); // goes if a signal ends the program; otherwise it is up to the writer
    admin::BackupSnapshots snapshots;
    if (o.snapshots) {
        (void)co_await admin::dropSnapshotsOfOldBackups(client, file->path(), false); // to make room; it is repeated below
        snapshots = co_await admin::snapshotForBackup(client, file->path());
    }
    const auto done = co_await admin::backUp(client, *file);
    partial.keep();
    if (!done) co_await admin::dropSnapshots(client, snapshots);
    CO_TRY_OK(done);
    co_await note(client, done->head.taken);
    if (o.snapshots) { CO_TRY_OK(co_await admin::dropSnapshotsOfOldBackups(client, file->path(), true)); }
    if (const Result<>& taken = snapshots.outcome; !taken)
        co_return Error(taken.code(), file->path() + " is written, but lacks a snapshot: " + taken.error().detail);
    u64 rows = 0;
    for (const admin::BackedUpGroup& group : done->end.groups) rows += group.rows;
    if (o.json)
        print(nlohmann::json{{"file", file->path()},
                             {"bytes", file->bytes()},
                             {"groups", done->end.groups.size()},
                             {"rows", rows},
                             {"snapshots", snapshots.taken.size()},
                             {"taken", done->head.taken.value / kSecond},
                             {"held_ms", done->held_ns / kMillisecond}});
    else
        print(fmt::format("{}: {}, {} rows of {} groups; changes waited for {} ms\n", file->path(), humanBytes(file->bytes()),
                          rows, done->end.groups.size(), done->held_ns / kMillisecond));
    co_return Ok{};
}

Task<Result<>> restore(Client& client, std::string path, admin::Backup backup, bool json) {
    CO_TRY_OK(co_await admin::restore(client, path, backup));
    co_await note(client, backup.head.taken);
    if (json) {
        print(nlohmann::json{{"file", path},
                             {"taken", backup.head.taken.value / kSecond},
                             {"groups", backup.end.groups.size()},
                             {"confirmed", false}});
        co_return Ok{};
    }
    print(fmt::format("restored the metadata of {} from {}; what was changed since then is lost\n", humanTime(backup.head.taken),
                      path));
    const auto keys = co_await admin::listKeys(client);
    if (keys) print(admin::noteOnSuspension(*keys));
    print(
        "next: start the block servers if they do not run, and look at your files and at `skua admin fsck`\n"
        "then: skua admin restore --confirm      # until then no block is erased, so no space becomes free\n");
    co_return Ok{};
}

Task<Result<>> confirm(Client& client, bool force, bool json) {
    CO_TRY_OK(co_await admin::confirmRestore(client, force));
    if (json) print(nlohmann::json{{"confirmed", true}});
    else print("confirmed: blocks that no file refers to are erased from now on\n");
    co_return Ok{};
}

Result<> makeRegistry(const Settings& settings, const std::string& path) {
    // The command reports what is wrong with these when it connects.
    const auto config = Config::find(settings.config);
    if (!config) return Ok{};
    const auto addresses = config->registry();
    const auto keys = net::Keys::load(config->path("cluster_key"));
    if (!addresses || addresses->empty() || !keys) return Ok{};
    auto ring = Ring::makeOrExit();
    admin::Connections servers(*ring, net::Credentials::server(*keys, admin::kAdministrator));
    return runBlocking(*ring, admin::makeRegistryIfMissing(*ring, servers.pool(), *addresses, path, keys->cluster()));
}

Result<int> restoreFrom(const Settings& settings, const Options& o) {
    TRY(const std::string path, admin::backupToRead(o.path));
    TRY(const admin::Backup backup, admin::checkBackup(path));
    if (const auto made = makeRegistry(settings, path); !made) return fail(made.error().detail);
    return withClusterKey(settings, [&](Client& client, net::Pool&) { return restore(client, path, backup, o.json); });
}

} // namespace

void addAdminBackup(Commands& all) {
    auto o = std::make_shared<Options>();
    Flags& f = addKeyed(all, "admin backup",
                        "Writes all metadata to a file, while clients work: names, attributes, where blocks are; not the blocks "
                        "themselves",
                        "skua admin backup /backup", [o](Client& client, net::Pool&) { return writeBackup(client, *o); });
    f.positional("FILE", o->path, "Where to; a folder gets a file with the time in its name");
    f.flag("--snapshots", o->snapshots,
           "Keep a snapshot of every volume for as long as the file exists, so that a restore also has files that were edited "
           "since");
    f.flag("--json", o->json, "Print JSON");
}

void addAdminRestore(Commands& all) {
    auto o = std::make_shared<Options>();
    Flags& f = all.add(
        "admin restore", "Restores the metadata from a backup, into empty metadata servers; the disks keep their blocks",
        "skua admin restore /backup", [&all, o]() -> int {
            if (o->confirm != o->path.empty()) return usage("name a backup, or use --confirm");
            if (o->force && !o->confirm) return usage("--force needs --confirm");
            if (!o->confirm) return exitCode(restoreFrom(all.settings, *o));
            return withClusterKey(all.settings, [&](Client& client, net::Pool&) { return confirm(client, o->force, o->json); });
        });
    f.positional("FILE", o->path, "The backup; of a folder the newest one in it", false);
    f.flag("--confirm", o->confirm,
           "The restored metadata is what was wanted: blocks that no file refers to may be erased again");
    f.flag("--force", o->force, "With --confirm: confirm even if some files cannot be read");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
