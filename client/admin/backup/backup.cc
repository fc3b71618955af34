#include "client/admin/backup/backup.h"

#include <algorithm>
#include "core/base/random.h"
#include "core/base/version.h"

namespace skua::admin {

namespace {

constexpr int kTries = 5; // leaders change, and a slow server may not answer within the time for which changes are held
constexpr u64 kReadsAtOnce = 8;

struct Source {
    BackedUpGroup group;
    std::string after{}; // the last key that was read
    bool end = false;
};

Error named(GroupId group, const Error& error) {
    if (error.code == Code::Invalid) // an earlier release does not know the request
        return {Code::NotSupported,
                groupName(group) + " is led by a server of an earlier release: upgrade it first, `skua admin upgrade`"};
    return withGroup(group, error);
}

Result<> checkNoRestore(const backup::GetRestored::Reply& state) {
    if (state.restoring == 0 && state.confirmed) return Ok{};
    return Error(Code::Conflict,
                 "a restore is under way or not confirmed, and its backup may be needed again; finish it, "
                 "and run `skua admin restore --confirm`");
}

// Groups are read in turns, because a group gives up rows that nobody has read for long.
Task<Result<>> readRows(Client& client, u64 id, std::vector<Source>& sources, BackupWriter& file) {
    GroupQueries reads(client, named, kReadsAtOnce);
    while (!std::ranges::all_of(sources, &Source::end)) {
        for (Source& source : sources) {
            if (source.end) continue;
            reads.add(source.group.group, backup::ReadRows{id, {source.after}}, [&](backup::ReadRows::Reply& reply) {
                source.end = reply.end;
                if (!reply.rows.empty()) source.after = reply.rows.back().key.value;
                source.group.rows += reply.rows.size();
                return file.add({source.group.group, source.group.parts++, std::move(reply.rows)});
            });
        }
        CO_TRY_OK(co_await reads.all());
    }
    co_return Ok{};
}

Task<Result<TakenBackup>> backUpOnce(Client& client, BackupWriter& file) {
    CO_TRY_OK(co_await client.cluster.refresh());
    const registry::ClusterMap map = client.cluster.map();
    // Servers that wait for a restore look like this. Their backup would replace or hide the one that is needed.
    if (map.disks.empty())
        co_return Error(Code::Conflict, "the cluster has no disks, so it is new or waits for `skua admin restore`");
    std::vector<Source> sources;
    for (const auto& row : map.groups) {
        if (!row.formatted) co_return Error(Code::Unavailable, groupName(row.id) + " is not formatted yet");
        sources.push_back({{row.id, 0, 0, {}, 0}});
    }
    if (sources.size() != map.shards + 2u) co_return Error(Code::Unavailable, "the cluster does not have all its groups yet");

    // This holds nothing, so that a group without a leader does not make the clients of the others wait.
    GroupQueries queries(client, named);
    for (const Source& source : sources) queries.add(source.group.group, backup::GetRestored{}, checkNoRestore);
    CO_TRY_OK(co_await queries.all());

    const u64 id = randomFromKernel() | 1;
    TakenBackup done{{map.cluster, id, {}, map.shards, kRelease}, {}};
    const Monotonic begun = client.clock.now();
    for (const Source& source : sources) queries.add(source.group.group, backup::HoldChanges{id});
    CO_TRY_OK(co_await queries.all());
    for (Source& source : sources)
        queries.add(source.group.group, backup::TakeRows{id}, [&](const backup::TakeRows::Reply& taken) {
            source.group.age = taken.age;
            source.group.level = taken.level;
            done.head.taken = std::max(done.head.taken, taken.wall);
            return Ok{};
        });
    CO_TRY_OK(co_await queries.all());
    done.held_ns = client.clock.now().value - begun.value;
    CO_TRY_OK(co_await client.cluster.refresh());
    if (client.cluster.shards() != map.shards) co_return Error(Code::Busy, "the cluster has got more shards meanwhile");

    CO_TRY_OK(file.begin(done.head));
    CO_TRY_OK(co_await readRows(client, id, sources, file));
    for (const Source& source : sources) done.end.groups.push_back(source.group);
    CO_TRY_OK(file.finish(done.end));
    co_return done;
}

} // namespace

Task<Result<TakenBackup>> backUp(Client& client, BackupWriter& file) {
    limitRequests(client, 20 * kSecond);
    for (int tries = 1;; tries++) {
        Result<TakenBackup> done = co_await backUpOnce(client, file);
        if (done) co_return done;
        const Code code = done.code();
        const bool passes =
            code == Code::Expired || code == Code::Unavailable || code == Code::OutcomeUnknown || code == Code::Busy;
        if (!passes || tries == kTries) co_return Error(code, "no backup was written: " + messageOf(done.error()));
        co_await sleepFor(client.clock, kSecond);
    }
}

Task<Result<>> noteBackup(Client& client, Wall taken) {
    const backup::NoteBackup note{taken};
    const auto noted = co_await client.metadata.caller.query(kRegistryGroup, note);
    // Below level 6 the registry cannot keep the time, and `skua status` does not show it.
    if (!noted && noted.code() != Code::NotSupported && noted.code() != Code::Invalid) co_return noted.error();
    co_return Ok{};
}

} // namespace skua::admin
