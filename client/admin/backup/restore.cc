// Restores a backup's rows into a cluster of the same id and number of shards in which nobody has made a file yet.
//
//   file checked ─► registry made, if there is none ─► cluster looked at ─► level raised ─► parts to each group
//                ─► every group finished ─► disks to the registry
//
// Until its last step a group answers nobody, so that none acts on what another does not have yet. Run again it goes on.
#include "client/admin/backup/backup.h"

#include <fmt/format.h>
#include <algorithm>
#include "client/admin/check/endangered.h"
#include "client/admin/shards.h"
#include "client/admin/upgrade.h"
#include "core/base/features.h"

namespace skua::admin {

namespace {

constexpr std::size_t kPartsAtOnce = 8;
constexpr int kLevelLooks = 240; // 250 ms apart

std::vector<GroupId> restoredGroups(const Client& client) { // the registry is asked otherwise
    std::vector<GroupId> groups{kCoordinatorGroup};
    for (u16 s = 0; s < client.cluster.shards(); s++) groups.push_back(groupOf(ShardId{s}));
    return groups;
}

Result<> fits(const Client& client, const Backup& backup) {
    const registry::ClusterMap& map = client.cluster.map();
    if (map.cluster != backup.head.cluster)
        return Error(Code::Invalid,
                     fmt::format("the backup is of cluster {:016x}, this is {:016x}: use the cluster.key of the lost cluster",
                                 backup.head.cluster.value, map.cluster.value));
    if (map.shards > backup.head.shards)
        return Error(Code::Invalid, fmt::format("the backup has {} shards, this cluster {}: make its registry with --shards {}",
                                                backup.head.shards, map.shards, backup.head.shards));
    if (client.clock.wall() < backup.head.taken)
        return Error(Code::Invalid, "this machine's clock is before the time of the backup: set it first");
    return Ok{};
}

// Every group may take the backup; the least level of them and the registry.
Task<Result<u32>> look(Client& client, u64 backup) {
    std::vector<GroupId> groups = restoredGroups(client);
    groups.push_back(kRegistryGroup);
    std::map<GroupId, backup::GetRestored::Reply> replies;
    GroupQueries queries(client);
    for (const GroupId group : groups)
        queries.add(group, backup::GetRestored{}, [&replies, group](const backup::GetRestored::Reply& reply) {
            replies[group] = reply;
            return Ok{};
        });
    CO_TRY_OK(co_await queries.all());
    u32 level = replies[kRegistryGroup].level;
    for (const GroupId group : groups) {
        const backup::GetRestored::Reply& r = replies[group];
        if (group != kRegistryGroup && !r.unused && r.restoring != backup && r.confirmed)
            co_return Error(Code::Exists, groupName(group) +
                                              " has metadata already: a backup is restored into empty metadata servers only "
                                              "(docs/operating/recovery.md, Restore a backup)");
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
        const auto said = co_await client.metadata.caller.query(kRegistryGroup, finish);
        if (!said && said.code() != Code::Conflict) co_return said.error();
        co_await sleepFor(client.clock, 250 * kMillisecond);
    }
    co_return Error(Code::Unavailable,
                    fmt::format("the cluster's level does not rise to {}: `skua admin upgrade` says why", needed));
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

// Groups take their parts in order, several groups at a time. Returns the registry's rows, which are sent last.
Task<Result<std::vector<backup::Row>>> sendParts(Client& client, u64 backup, std::string path) {
    std::vector<backup::Row> of_registry;
    CO_TRY(BackupReader reader, BackupReader::open(path));
    std::vector<BackupPart> next;
    for (bool more = true; more;) {
        BackupPart part;
        CO_TRY(more, reader.next(part));
        if (more && part.group == kRegistryGroup) {
            std::ranges::move(part.rows, std::back_inserter(of_registry));
            continue;
        }
        const bool again = std::ranges::count(next, part.group, &BackupPart::group) > 0;
        if (!more || again || next.size() >= kPartsAtOnce) {
            GroupQueries queries(client);
            for (BackupPart& due : std::exchange(next, {}))
                queries.add(due.group, backup::RestoreRows{backup, due.part, std::move(due.rows)});
            CO_TRY_OK(co_await queries.all());
        }
        if (more) next.push_back(std::move(part));
    }
    co_return of_registry;
}

} // namespace

Task<Result<>> restore(Client& client, std::string path, Backup backup) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY_OK(fits(client, backup));
    CO_TRY(const auto levels, co_await levelsOf(client));
    u32 level = std::max(levelFor(Feature::kRestore), levels ? levels->newest : 0);
    for (const BackedUpGroup& group : backup.end.groups) level = std::max(level, group.level);
    const u64 id = backup.head.backup;
    CO_TRY_OK(co_await raiseLevel(client, id, level));
    if (client.cluster.shards() < backup.head.shards) { // the registry was made anew with its first options
        CO_TRY_OK(co_await addShards(client, backup.head.shards - client.cluster.shards()));
        CO_TRY_OK(co_await client.cluster.refresh());
        CO_TRY_OK(co_await raiseLevel(client, id, level));
    }

    backup::RestoreDisks disks;
    CO_TRY(disks.rows, co_await sendParts(client, id, path));
    const u64 passed = client.clock.wall().value - backup.head.taken.value;
    disks.seconds = passed / kSecond;
    GroupQueries queries(client);
    for (const BackedUpGroup& group : backup.end.groups) {
        if (group.group == kRegistryGroup) continue;
        const Age age{group.age.value + passed + kMinute};
        queries.add(group.group, backup::FinishRestore{id, group.parts, backup.head.taken, age, disks.seconds});
    }
    CO_TRY_OK(co_await queries.all());
    CO_TRY_OK(co_await client.metadata.caller.query(kRegistryGroup, std::move(disks)));
    co_return Ok{};
}

Task<Result<>> confirmRestore(Client& client, bool force) {
    CO_TRY_OK(co_await client.cluster.refresh());
    if (!force) { CO_TRY_OK(co_await checkReadable(client)); }
    GroupQueries queries(client);
    for (const GroupId group : restoredGroups(client)) queries.add(group, backup::ConfirmRestore{});
    co_return co_await queries.all();
}

} // namespace skua::admin
