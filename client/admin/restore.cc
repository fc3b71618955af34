// admin restore: a backup's rows into a cluster of the same id and number of shards in which nobody has made a file yet.
//
//   file checked ─► registry made, if there is none ─► cluster looked at ─► level raised ─► parts to each group
//                ─► every group finished ─► disks to the registry
//
// Until its last step a group answers nobody, so that none acts on what another does not have yet. Run again it goes on.
#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include "client/cli/admin/admin.h"
#include "client/admin/backup_file.h"
#include "client/cli/admin/restore_registry.h"
#include "client/cli/all.h"
#include "client/admin/endangered.h"

namespace skua::cli {

namespace {

constexpr std::size_t kPartsAtOnce = 8;
constexpr int kLevelLooks = 240; // 250 ms apart

struct Options {
    std::string path;
    bool confirm = false, force = false, json = false;
};

Task<> pause(Client& client) {
    Sleep nap(client.clock, 250 * kMillisecond);
    co_await nap;
    co_return Ok{};
}

std::vector<GroupId> restoredGroups(const Client& client) { // the registry is asked otherwise
    std::vector<GroupId> groups{kCoordinatorGroup};
    for (u16 s = 0; s < client.cluster.shards(); s++) groups.push_back(groupOf(ShardId{s}));
    return groups;
}

// The same to several groups at a time; the first error.
struct Asking {
    Client& client;
    Result<> failed = Ok{};
};
template <class R>
Task<> ask(Asking& all, GroupId group, R request, typename R::Reply* to = nullptr) {
    auto reply = co_await all.client.metadata.caller().query(group, std::move(request));
    if (reply && to) *to = std::move(*reply);
    if (!reply && all.failed) all.failed = Error(reply.code(), groupName(group) + ": " + told(reply.error()));
    co_return Ok{};
}

Result<> fits(const Client& client, const Backup& backup) {
    const registry::ClusterMap& map = client.cluster.map();
    if (map.cluster != backup.head.cluster)
        return Error(Code::Invalid,
                     fmt::format("the backup is of cluster {:016x}, this is {:016x}: use the cluster.key of the lost cluster",
                                 backup.head.cluster.value, map.cluster.value));
    if (map.shards != backup.head.shards)
        return Error(Code::Invalid, fmt::format("the backup has {} shards, this cluster {}: make its registry with --shards {}",
                                                backup.head.shards, map.shards, backup.head.shards));
    if (wallNow() < backup.head.taken)
        return Error(Code::Invalid, "this machine's clock is before the time of the backup: set it first");
    return Ok{};
}

// Every group may take the backup; the least level of them and the registry.
Task<Result<u32>> look(Client& client, u64 backup) {
    Asking all{client};
    const std::vector<GroupId> groups = restoredGroups(client);
    std::vector<backup::GetRestored::Reply> replies(groups.size());
    backup::GetRestored::Reply registry;
    TaskGroup asked;
    for (std::size_t i = 0; i < groups.size(); i++) asked.spawn(ask(all, groups[i], backup::GetRestored{}, &replies[i]));
    asked.spawn(ask(all, kRegistryGroup, backup::GetRestored{}, &registry));
    co_await asked.all();
    CO_TRY_OK(all.failed);
    u32 level = registry.level;
    for (std::size_t i = 0; i < groups.size(); i++) {
        const backup::GetRestored::Reply& r = replies[i];
        if (!r.unused && r.restoring != backup && r.confirmed)
            co_return Error(Code::Exists, groupName(groups[i]) +
                                              " has metadata already: a backup is restored into empty metadata servers only "
                                              "(docs/recovery.md, Restore a backup)");
        level = std::min(level, r.level);
    }
    co_return level;
}

// Members of an earlier release would not understand the log.
Task<Result<>> raiseLevel(Client& client, u64 backup, u32 needed) {
    const registry::Upgrade finish{false};
    for (int i = 0; i < kLevelLooks; i++) {
        CO_TRY(const u32 level, co_await look(client, backup));
        if (level >= needed) co_return Ok{};
        const auto said = co_await client.metadata.caller().query(kRegistryGroup, finish);
        if (!said && said.code() != Code::Conflict) co_return said.error();
        co_await pause(client);
    }
    co_return Error(Code::Unavailable,
                    fmt::format("the cluster's level does not rise to {}: `skua admin upgrade` says why", needed));
}

// Groups take their parts in order, several groups at a time.
Task<Result<>> sendParts(Client& client, u64 backup, std::vector<BackupPart> parts) {
    Asking all{client};
    TaskGroup sent;
    for (BackupPart& part : parts) {
        backup::RestoreRows request{backup, part.part, std::move(part.rows)};
        sent.spawn(ask(all, part.group, std::move(request)));
    }
    co_await sent.all();
    co_return all.failed;
}

Task<Result<>> restore(Client& client, std::string path, Backup backup, bool json) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY_OK(fits(client, backup));
    CO_TRY(const auto levels, co_await levelsOf(client));
    u32 level = std::max(backup::kLevelNeeded, levels ? levels->newest : 0);
    for (const BackedUpGroup& group : backup.end.groups) level = std::max(level, group.level);
    const u64 id = backup.head.backup;
    CO_TRY_OK(co_await raiseLevel(client, id, level));

    backup::RestoreDisks disks;
    CO_TRY(BackupReader reader, BackupReader::open(path));
    std::vector<BackupPart> next;
    for (bool more = true; more;) {
        BackupPart part;
        CO_TRY(more, reader.next(part));
        if (more && part.group == kRegistryGroup) {
            std::ranges::move(part.rows, std::back_inserter(disks.rows));
            continue;
        }
        const bool again = std::ranges::count(next, part.group, &BackupPart::group) > 0;
        if (!more || again || next.size() >= kPartsAtOnce) {
            std::vector<BackupPart> due = std::exchange(next, {});
            CO_TRY_OK(co_await sendParts(client, id, std::move(due)));
        }
        if (more) next.push_back(std::move(part));
    }

    const u64 passed = wallNow().value - backup.head.taken.value;
    disks.seconds = passed / kSecond;
    Asking all{client};
    {
        TaskGroup finished;
        for (const BackedUpGroup& group : backup.end.groups) {
            if (group.group == kRegistryGroup) continue;
            const Age age{group.age.value + passed + kMinute};
            finished.spawn(ask(all, group.group, backup::FinishRestore{id, group.parts, backup.head.taken, age, disks.seconds}));
        }
        co_await finished.all();
    }
    CO_TRY_OK(all.failed);
    CO_TRY_OK(co_await client.metadata.caller().query(kRegistryGroup, std::move(disks)));
    co_await noteBackup(client, backup.head.taken);
    if (json) {
        print(nlohmann::json{{"file", path},
                             {"taken", backup.head.taken.value / kSecond},
                             {"groups", backup.end.groups.size()},
                             {"confirmed", false}});
        co_return Ok{};
    }
    print(fmt::format("restored the metadata of {} from {}; what was changed since then is lost\n", humanTime(backup.head.taken),
                      path));
    print(
        "next: start the block servers if they do not run, and look at your files and at `skua admin fsck`\n"
        "then: skua admin restore --confirm      # until then no block is erased, so no space becomes free\n");
    co_return Ok{};
}

// The blocks of an unreadable file may be on a disk that has not started yet, or a newer backup may have other contents for it.
// Confirming would erase them.
Task<Result<>> checkReadable(Client& client) {
    const Endangered found = co_await findEndangered(client, 0, nullptr, Silent::kIsLost);
    if (found.unreadable > 0)
        co_return Error(
            Code::Conflict,
            fmt::format("the restore is not confirmed, because {} {} cannot be read. Start the disks that `skua status` misses, "
                        "or restore a newer backup; `skua find --endangered` lists the files. To accept the loss, add --force",
                        found.unreadable, found.unreadable == 1 ? "file or past version" : "files or past versions"));
    if (!found.unjudged.empty())
        co_return Error(Code::Unavailable,
                        fmt::format("not all files could be checked ({}); try again, or add --force", *found.unjudged.begin()));
    co_return Ok{};
}

Task<Result<>> confirm(Client& client, bool force, bool json) {
    CO_TRY_OK(co_await client.cluster.refresh());
    if (!force) { CO_TRY_OK(co_await checkReadable(client)); }
    Asking all{client};
    TaskGroup asked;
    for (const GroupId group : restoredGroups(client)) asked.spawn(ask(all, group, backup::ConfirmRestore{}));
    co_await asked.all();
    CO_TRY_OK(all.failed);
    if (json) print(nlohmann::json{{"confirmed", true}});
    else print("confirmed: blocks that no file refers to are erased from now on\n");
    co_return Ok{};
}

int restoreFrom(const Settings& settings, const Options& o) {
    const auto path = backupToRead(o.path);
    if (!path) return fail(path.error());
    const auto backup = checkBackup(*path);
    if (!backup) return fail(backup.error());
    if (const auto made = makeRegistryIfMissing(settings, *path); !made) return fail(made.error().detail);
    return withProcess(settings, [&](client::Process& process) {
        return withClusterKey(process, [&](Client& client, net::Pool&) { return restore(client, *path, *backup, o.json); });
    });
}

} // namespace

void addAdminRestore(Commands& all) {
    auto o = std::make_shared<Options>();
    Flags& f = all.add(
        "admin restore", "Restores the metadata from a backup, into empty metadata servers; the disks keep their blocks",
        "skua admin restore /backup", [&all, o]() -> int {
            if (o->confirm != o->path.empty()) return usage("name a backup, or use --confirm");
            if (o->force && !o->confirm) return usage("--force needs --confirm");
            if (!o->confirm) return restoreFrom(all.settings, *o);
            return withProcess(all.settings, [&](client::Process& process) {
                return withClusterKey(process, [&](Client& client, net::Pool&) { return confirm(client, o->force, o->json); });
            });
        });
    f.positional("FILE", o->path, "The backup; of a folder the newest one in it", false);
    f.flag("--confirm", o->confirm,
           "The restored metadata is what was wanted: blocks that no file refers to may be erased again");
    f.flag("--force", o->force, "With --confirm: confirm even if some files cannot be read");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
