// snapshot create, list, delete, restore, diff and schedule.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/mount_path.h"
#include "client/cli/progress.h"
#include "client/tree/snapshots/changes.h"
#include "client/tree/snapshots/mirror.h"
#include "client/tree/snapshots/restore.h"
#include "core/base/values.h"
#include "core/store/kv_memory.h"

namespace skua::cli {

namespace {

using client::SnapshotInfo;
using client::VolumeRef;

struct SnapshotOptions {
    std::string volume, name, other, limit;
    std::vector<std::string> words;
    bool json = false, none = false;
};
using VolumeWork = std::function<Task<Result<>>(Client&, VolumeRef, SnapshotOptions)>;

Task<Result<>> inVolume(Client& client, std::string path, SnapshotOptions o, VolumeWork work) {
    CO_TRY(const VolumeRef volume, co_await client::findVolume(client, path));
    co_return co_await work(client, volume, o);
}

Result<int> withVolume(Commands& all, const SnapshotOptions& o, const VolumeWork& work) {
    TRY(const ClusterPath path, clusterPath(o.volume));
    if (const auto used = useClusterOf(path, all.settings); !used) return fail(used.error());
    return withClient(all.settings, [&](Client& client) { return inVolume(client, path.path, o, work); });
}

std::string pathOf(const VolumeRef& volume, const std::string& name) {
    return client::joinPath(client::joinPath(volume.path, client::kSnapshotsName), name);
}

nlohmann::json jsonOf(const VolumeRef& volume, const SnapshotInfo& one) {
    return {{"name", one.name},     {"path", pathOf(volume, one.name)},
            {"id", one.id.value},   {"taken_ns", one.taken.value},
            {"series", one.series}, {"note", one.note}};
}

Task<Result<>> create(Client& client, VolumeRef volume, SnapshotOptions o) {
    SnapshotInfo made;
    if (o.name.empty()) { CO_TRY(made, co_await client::createSnapshotNow(client, volume, "manual", "")); }
    if (!o.name.empty()) { CO_TRY(made, co_await client::createSnapshot(client, volume, o.name, "")); }
    if (o.json) print(jsonOf(volume, made));
    else print(shownName(pathOf(volume, made.name)) + "\n");
    co_return Ok{};
}

Task<Result<>> list(Client& client, VolumeRef volume, SnapshotOptions o) {
    CO_TRY(const client::SnapshotState state, co_await client::inspectSnapshots(client, volume));
    nlohmann::json all = nlohmann::json::array();
    for (const SnapshotInfo& one : state.list.snapshots) {
        const bool complete = !state.incomplete.contains(one.id);
        all.emplace_back(jsonOf(volume, one))["complete"] = complete;
        const std::string remark = !complete ? "a recovery has lost a part of it" : client::purposeOf(one);
        if (!o.json)
            print(fmt::format("{}  {}{}\n", humanTime(one.taken), shownName(one.name),
                              remark.empty() ? "" : "  (" + shownName(remark) + ")"));
    }
    if (o.json) print(nlohmann::json{{"snapshots", all}, {"kept_bytes", state.kept_bytes}});
    else if (all.empty())
        print(fmt::format("there are no snapshots; `skua snapshot create {}` takes one\n", shellQuoted(volume.path)));
    else print(fmt::format("snapshots alone keep {}\n", humanBytes(state.kept_bytes)));
    co_return Ok{};
}

Task<Result<>> deleteAll(Client& client, VolumeRef volume, SnapshotOptions o) {
    for (const std::string& name : o.words) { CO_TRY_OK(co_await client::deleteSnapshot(client, volume, name)); }
    co_return Ok{};
}

Task<Result<>> restore(Client& client, VolumeRef volume, SnapshotOptions o) {
    CO_TRY(const SnapshotInfo wanted, co_await client::findSnapshot(client, volume, o.name));
    CO_TRY(const SnapshotInfo before, co_await client::createSnapshotNow(client, volume, "before-restore", ""));
    Progress progress(client.clock);
    progress.start();
    const auto differed = co_await client::restoreSnapshot(client, volume, wanted, before, progress);
    co_await progress.stop();
    if (differed && !*differed) {
        print(fmt::format("{} equals {} already\n", shownName(volume.path), shownName(wanted.name)));
        co_return co_await client::deleteSnapshot(client, volume, before.name);
    }
    if (differed) print(fmt::format("restored {}, by copying {}\n", shownName(wanted.name), humanBytes(progress.bytes)));
    print(fmt::format("the earlier state is in {}\n", shownName(pathOf(volume, before.name))));
    CO_TRY_OK(differed);
    co_return Ok{};
}

Task<Result<>> diff(Client& client, VolumeRef volume, SnapshotOptions o) {
    static constexpr std::array kWords{"added", "removed", "renamed", "modified"};
    CO_TRY(const SnapshotInfo from, co_await client::findSnapshot(client, volume, o.name));
    SnapshotInfo to = client::kPresentState;
    if (!o.other.empty()) { CO_TRY(to, co_await client::findSnapshot(client, volume, o.other)); }
    store::KvMemory memory;
    client::Changes changes(memory);
    CO_TRY_OK(co_await changes.find(client, volume, from, to));
    if (o.none) {
        u64 names = 0, inodes = 0;
        for (auto all = changes.entries(); all.next();) names++;
        for (auto all = changes.inodes(); all.next();) inodes++;
        if (o.json) print(nlohmann::json{{"names", names}, {"inodes", inodes}});
        else print(fmt::format("{} names and {} inodes differ\n", names, inodes));
        co_return Ok{};
    }
    const client::SnapshotTree before(client, volume, from), after(client, volume, to);
    CO_TRY(const auto paths, co_await client::pathsOfChanges(before, after, changes));
    const auto whole = [&](const std::string& below) {
        return below == "/" ? volume.path : client::joinPath(volume.path, below.substr(1));
    };
    JsonList all;
    for (const client::ChangedPath& one : paths) {
        const char* const word = kWords.at(static_cast<std::size_t>(one.kind));
        nlohmann::json row{{"change", word}, {"path", whole(one.path)}, {"directory", one.inode.isDirectory()}};
        if (!one.old_path.empty()) row["from"] = whole(one.old_path);
        const std::string old = one.old_path.empty() ? "" : shownName(whole(one.old_path)) + " -> ";
        if (o.json) all.add(row);
        else print(fmt::format("{:9}{}{}\n", word, old, shownName(whole(one.path))));
    }
    if (o.json) all.end();
    co_return Ok{};
}

Result<client::Series> seriesOf(const std::string& word) {
    static const std::map<std::string, u64> kPeriods{
        {"hourly", kHour}, {"daily", kDay}, {"weekly", 7 * kDay}, {"monthly", 30 * kDay}};
    const std::size_t equals = word.find('=');
    const std::string name = word.substr(0, equals);
    const Result<u64> period = kPeriods.contains(name) ? kPeriods.at(name) : parseDuration(name);
    const auto keep = parseCount(equals == word.npos ? "" : word.substr(equals + 1), 1, client::kMostScheduled);
    if (period && keep)
        return client::Series{kPeriods.contains(name) ? name : durationText(*period), *period, static_cast<u32>(*keep)};
    return Error(Code::Invalid,
                 fmt::format("\"{}\" is not PERIOD=COUNT; write hourly=24, daily=30, weekly=8, monthly=12 or 15m=4, "
                             "with a count from 1 to {}",
                             word, client::kMostScheduled));
}

Result<client::ScheduleChange> scheduleOf(const SnapshotOptions& o) {
    client::ScheduleChange change;
    if (o.none && !o.words.empty()) return Error(Code::Invalid, "--none takes no periods");
    if (o.none || !o.words.empty()) change.series.emplace();
    for (const std::string& word : o.words) { TRY(change.series->emplace_back(), seriesOf(word)); }
    if (o.limit.empty()) return change;
    TRY(change.limit, ofOption("--limit", parseBytes(o.limit == "none" ? "0" : o.limit)));
    return change;
}

Task<Result<>> schedule(Client& client, VolumeRef volume, SnapshotOptions o) {
    CO_TRY(const client::ScheduleChange change, scheduleOf(o));
    if (change.series || change.limit) { CO_TRY_OK(co_await client::setSchedule(client, volume, change)); }
    CO_TRY(const client::SnapshotList now, co_await client::listSnapshots(client, volume));
    const std::string failure = now.failure.code == Code::Ok ? "" : now.failure.detail;
    nlohmann::json series = nlohmann::json::array();
    std::string text = now.series.empty() ? "there is no schedule\n" : "";
    for (const client::Series& one : now.series) {
        series.push_back({{"name", one.name}, {"period_s", one.period_ns / kSecond}, {"keep", one.keep}});
        text += fmt::format("{}={}\n", one.name, one.keep);
    }
    if (now.limit != 0) text += fmt::format("no snapshot is taken while snapshots alone keep over {}\n", bytesText(now.limit));
    if (!failure.empty()) text += "the last attempt failed: " + failure + "\n";
    if (o.json) print(nlohmann::json{{"series", series}, {"limit_bytes", now.limit}, {"failure", failure}});
    else print(text);
    co_return Ok{};
}

} // namespace

void addSnapshot(Commands& all) {
    auto o = std::make_shared<SnapshotOptions>();
    const auto add = [&](const std::string& verb, const std::string& help, const std::string& example,
                         const VolumeWork& work) -> Flags& {
        Flags& f = all.add("snapshot " + verb, help, "skua snapshot " + verb + " /lab" + example,
                           [&all, o, verb, work]() -> Result<int> {
                               if (verb == "schedule") TRY_OK(scheduleOf(*o));
                               return withVolume(all, *o, work);
                           });
        f.positional("VOLUME", o->volume, "A volume, or /");
        if (verb != "delete" && verb != "restore") f.flag("--json", o->json, "Print JSON");
        return f;
    };
    add("create", "Takes a snapshot, which then appears as .snapshots/NAME in every directory", " before-cleanup", create)
        .positional("NAME", o->name, "Its name (default: manual- and the time)", false);
    add("list", "Lists the snapshots, and the space that only they keep", "", list);
    add("delete", "Deletes snapshots; their space becomes free within about 30 minutes", " before-cleanup", deleteAll)
        .positional("NAME", o->words, "The snapshots");
    add("restore", "Makes the volume equal to a snapshot again, after taking another one", " before-cleanup", restore)
        .positional("NAME", o->name, "The snapshot");
    Flags& d = add("diff", "Shows what was added, removed, renamed and modified since a snapshot", " monday tuesday", diff);
    d.positional("FROM", o->name, "A snapshot");
    d.positional("TO", o->other, "Another one (default: the volume as it is now)", false);
    d.flag("--count", o->none, "Only count the changes; the paths of modified files need a walk through the volume");
    Flags& s = add("schedule", "Shows or sets how often snapshots are taken, and how many stay", " hourly=24 daily=30", schedule);
    s.positional("PERIOD=COUNT", o->words, "hourly, daily, weekly, monthly or a duration; these replace the schedule", false);
    s.flag("--none", o->none, "End the schedule; its snapshots stay");
    s.option("--limit", o->limit, "Take no snapshots while they alone keep more than this, as 10T, or none");
}

} // namespace skua::cli
