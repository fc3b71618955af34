// admin backup: the rows of every metadata group, all as they were at one moment, in one file; clients go on meanwhile.
// Why it is consistent: core/data/backup.h.
#include <fmt/format.h>
#include <algorithm>
#include <nlohmann/json.hpp>
#include "client/cli/admin/admin.h"
#include "client/admin/backup_file.h"
#include "client/cli/all.h"
#include "core/base/random.h"
#include "core/base/version.h"

namespace skua::cli {

namespace {

constexpr int kTries = 5; // leaders change, and a slow server may not answer within the time for which changes are held
constexpr u64 kReadsAtOnce = 8;

struct Source {
    BackedUpGroup group;
    backup::TakeRows::Reply taken;
    std::string after; // the last key that was read
    bool end = false;
};
struct Taking {
    Client& client;
    BackupWriter& file;
    u64 backup = 0;
    std::vector<Source> sources;
    Result<> failed = Ok{};
    Semaphore reads{kReadsAtOnce};
    void note(const Result<>& done) {
        if (!done && failed) failed = done;
    }
};

std::string what(GroupId group, const Error& error) { return groupName(group) + ": " + told(error); }

Error named(GroupId group, const Error& error) {
    if (error.code == Code::Invalid) // an earlier release does not know the request
        return {Code::NotSupported,
                groupName(group) + " is led by a server of an earlier release: upgrade it first, `skua admin upgrade`"};
    return {error.code, what(group, error)};
}

Task<> hold(Taking& t, Source& source) {
    const backup::HoldChanges request{t.backup};
    const auto done = co_await t.client.metadata.caller().query(source.group.group, request);
    if (!done) t.note(named(source.group.group, done.error()));
    co_return Ok{};
}

Task<> take(Taking& t, Source& source) {
    const backup::TakeRows request{t.backup};
    const auto done = co_await t.client.metadata.caller().query(source.group.group, request);
    if (!done) {
        t.note(named(source.group.group, done.error()));
        co_return Ok{};
    }
    source.taken = *done;
    source.group.age = done->age;
    source.group.level = done->level;
    co_return Ok{};
}

Task<> readPart(Taking& t, Source& source) {
    auto permit = t.reads.acquire();
    co_await permit;
    const backup::ReadRows request{t.backup, {source.after}};
    auto reply = co_await t.client.metadata.caller().query(source.group.group, request);
    t.reads.release();
    if (!reply) {
        t.note(named(source.group.group, reply.error()));
        co_return Ok{};
    }
    source.end = reply->end;
    if (!reply->rows.empty()) source.after = reply->rows.back().key.value;
    source.group.rows += reply->rows.size();
    const BackupPart part{source.group.group, source.group.parts++, std::move(reply->rows)};
    t.note(t.file.add(part));
    co_return Ok{};
}

// Asks without holding anything, so that a group without a leader does not make the clients of the others wait.
Task<> probe(Taking& t, GroupId group) {
    const backup::GetRestored request;
    const auto state = co_await t.client.metadata.caller().query(group, request);
    if (!state) t.note(named(group, state.error()));
    else if (state->restoring != 0 || !state->confirmed)
        t.note(Error(Code::Conflict,
                     "a restore is under way or not confirmed, and its backup may be needed again; finish it, "
                     "and run `skua admin restore --confirm`"));
    co_return Ok{};
}

struct Done {
    BackupHead head;
    BackupEnd end;
    u64 held_ns = 0;
};

Task<Result<Done>> backUpOnce(Client& client, BackupWriter& file) {
    CO_TRY_OK(co_await client.cluster.refresh());
    const registry::ClusterMap map = client.cluster.map();
    // Servers that wait for a restore look like this. Their backup would replace or hide the one that is needed.
    if (map.disks.empty())
        co_return Error(Code::Conflict, "the cluster has no disks, so it is new or waits for `skua admin restore`");
    Taking t{client, file, randomFromKernel() | 1, {}};
    for (const auto& row : map.groups) {
        if (!row.formatted) co_return Error(Code::Unavailable, groupName(row.id) + " is not formatted yet");
        t.sources.push_back({{row.id, 0, 0, {}, 0}, {}, {}});
    }
    if (t.sources.size() != map.shards + 2u) co_return Error(Code::Unavailable, "the cluster does not have all its groups yet");

    TaskGroup probes;
    for (const Source& source : t.sources) probes.spawn(probe(t, source.group.group));
    co_await probes.all();
    CO_TRY_OK(t.failed);

    Done done;
    const Monotonic begun = client.clock.now();
    {
        TaskGroup all;
        for (Source& source : t.sources) all.spawn(hold(t, source));
        co_await all.all();
    }
    CO_TRY_OK(t.failed);
    {
        TaskGroup all;
        for (Source& source : t.sources) all.spawn(take(t, source));
        co_await all.all();
    }
    CO_TRY_OK(t.failed);
    done.held_ns = client.clock.now().value - begun.value;

    done.head = {map.cluster, t.backup, {}, map.shards, kRelease};
    for (const Source& source : t.sources) done.head.taken = std::max(done.head.taken, source.taken.wall);
    CO_TRY_OK(file.begin(done.head));
    // In turns: what nobody reads of for long is given up.
    for (bool more = true; more;) {
        TaskGroup round;
        more = false;
        for (Source& source : t.sources) {
            if (source.end) continue;
            more = true;
            round.spawn(readPart(t, source));
        }
        co_await round.all();
        CO_TRY_OK(t.failed);
    }
    for (const Source& source : t.sources) done.end.groups.push_back(source.group);
    CO_TRY_OK(file.finish(done.end));
    co_return done;
}

Task<Result<>> backUp(Client& client, std::string path, bool json) {
    removePartialBackups(path);
    CO_TRY(const auto file, BackupWriter::create(backupToWrite(path, wallNow())));
    net::CallerLimits limits = client.metadata.caller().limits();
    limits.total_ns = 20 * kSecond;
    client.metadata.caller().setLimits(limits);
    Result<Done> done = Error(Code::Unavailable);
    for (int i = 0; i < kTries && !done; i++) {
        if (i > 0) {
            Sleep nap(client.clock, kSecond);
            co_await nap;
        }
        done = co_await backUpOnce(client, *file);
        if (done) break;
        const Code code = done.code();
        if (code != Code::Expired && code != Code::Unavailable && code != Code::OutcomeUnknown && code != Code::Busy) break;
    }
    if (!done) {
        const std::string why = done.code() == Code::Conflict ? done.error().detail : told(done.error());
        co_return Error(done.code(), "no backup was written: " + why);
    }
    co_await noteBackup(client, done->head.taken);
    u64 rows = 0;
    for (const BackedUpGroup& group : done->end.groups) rows += group.rows;
    if (json)
        print(nlohmann::json{{"file", file->path()},
                             {"bytes", file->bytes()},
                             {"groups", done->end.groups.size()},
                             {"rows", rows},
                             {"taken", done->head.taken.value / kSecond},
                             {"held_ms", done->held_ns / kMillisecond}});
    else
        print(fmt::format("{}: {}, {} rows of {} groups; changes waited for {} ms\n", file->path(), humanBytes(file->bytes()),
                          rows, done->end.groups.size(), done->held_ns / kMillisecond));
    co_return Ok{};
}

} // namespace

Task<> noteBackup(Client& client, Wall taken) {
    const backup::NoteBackup note{taken};
    const auto noted = co_await client.metadata.caller().query(kRegistryGroup, note);
    // Below level 6 the registry cannot keep the time, and `skua status` does not show it.
    if (!noted && noted.code() != Code::NotSupported && noted.code() != Code::Invalid)
        fail("the backup is complete, but `skua status` will not show it: " + told(noted.error()));
    co_return Ok{};
}

void addAdminBackup(Commands& all) {
    struct Options {
        std::string path;
        bool json = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("admin backup",
                       "Writes all metadata to a file, while clients work: names, attributes, where blocks are; not the blocks "
                       "themselves",
                       "skua admin backup /backup", [&all, o] {
                           return withProcess(all.settings, [&](client::Process& process) {
                               return withClusterKey(
                                   process, [&](Client& client, net::Pool&) { return backUp(client, o->path, o->json); });
                           });
                       });
    f.positional("FILE", o->path, "Where to; a folder gets a file with the time in its name");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
