#include "cdc/snapshots/jobs.h"

#include <fmt/format.h>
#include <ranges>
#include <set>
#include "core/data/names.h"

namespace skua::cdc::snapshots {

namespace {

Result<> checkVolume(InodeId volume) {
    if (volume.none() || (volume.wellFormed() && volume.isDirectory() && volume != kRoot)) return Ok{};
    return Error(Code::Invalid, "the id is not that of a volume");
}

Result<> checkSeries(const std::vector<Series>& all) {
    if (all.size() > kMostSeries) return Error(Code::Invalid, fmt::format("a schedule has at most {} periods", kMostSeries));
    std::set<std::string> names;
    u64 kept = 0;
    for (const Series& one : all) {
        TRY_OK(checkName(one.name));
        if (one.name.size() > kLongestSeriesName || one.period_ns < kSecond || one.keep == 0 || !names.insert(one.name).second)
            return Error(Code::Invalid, "each period comes once, lasts at least a second, and keeps at least one snapshot");
        kept += one.keep;
    }
    if (kept <= kMostScheduled) return Ok{};
    return Error(Code::Invalid, fmt::format("a schedule keeps at most {} snapshots in all", kMostScheduled));
}

class Applying {
public:
    Applying(store::Transaction& rows, raft::Time now, const raft::Command& command, raft::Outcome& outcome)
        : rows_(rows), now_(now), command_(command), outcome_(outcome), meta_(metaOf(rows)) {}

    Result<> operator()(const CreateSnapshot& op) {
        TRY_OK(checkVolume(op.volume));
        TRY_OK(checkName(op.name));
        if (op.note.size() > kLongestNote || (!op.series.empty() && !command_.own))
            return Error(Code::Invalid, "a snapshot's note has at most 1,024 bytes, and only a schedule names its series");
        if (op.volume.shard().value >= meta_.config.shards) return Error(Code::NotFound, "there is no such volume");
        const SnapshotInfo snapshot{op.name, {meta_.last_txn.value + 1}, {}, 0, op.series, op.note};
        add({op.volume, snapshot, command_.client, command_.request, Phase::kQueued, now_.age, {}});
        if (!command_.own) outcome_.answer.reset(); // It comes when the job ends.
        return Ok{};
    }

    Result<> operator()(const DeleteSnapshot& op) {
        TRY(const SnapshotInfo snapshot,
            Catalog::find(rows_, {op.volume, op.name}, {Code::NotFound, "there is no such snapshot"}));
        remove(op.volume, snapshot);
        return Ok{};
    }

    Result<> operator()(const SetSchedule& op) {
        TRY_OK(checkVolume(op.volume));
        const ScheduleRow old = Schedules::get(rows_, {op.volume}).value_or(ScheduleRow{});
        ScheduleRow row{old.series, op.limit.value_or(old.limit), {}, 0};
        if (op.series) {
            TRY_OK(checkSeries(*op.series));
            row.series.clear();
            for (const Series& one : *op.series) row.series.push_back({one, {}});
            for (ScheduledSeries& one : row.series)
                for (const ScheduledSeries& before : old.series)
                    if (before.series.name == one.series.name) one.last = before.last;
        }
        if (row.series.empty() && row.limit == 0) Schedules::erase(rows_, {op.volume});
        else Schedules::put(rows_, {op.volume}, row);
        return Ok{};
    }

    Result<> operator()(const PhaseDone& op) {
        if (!command_.own) return Error(Code::NotPermitted, "only a coordinator's leader says this");
        std::optional<Job> job = Jobs::get(rows_, {op.job});
        if (!job || job->phase != static_cast<Phase>(op.phase)) return Ok{}; // It is late news.
        Error error = op.error;
        if (job->phase == Phase::kQueued && error.code == Code::Ok) error = objection(*job);
        if (job->phase != Phase::kDropping && (error.code != Code::Ok || job->phase == Phase::kCutting)) conclude(*job, error);
        const bool failed = error.code != Code::Ok;
        if (job->phase == Phase::kDropping || job->phase == (failed ? Phase::kQueued : Phase::kCutting)) {
            Jobs::erase(rows_, {op.job});
            return Ok{};
        }
        job->phase = failed ? Phase::kDropping : static_cast<Phase>(op.phase + 1);
        job->since = now_.age;
        if (job->phase == Phase::kDraining) job->barrier = meta_.last_txn;
        if (job->phase == Phase::kCutting) job->snapshot.taken = now_.wall;
        // Only a transaction can put a directory on a shard that is added after the volume's transactions have ended.
        else job->snapshot.shards = meta_.config.shards;
        Jobs::put(rows_, {op.job}, *job);
        return Ok{};
    }

    template <class Other>
    Result<> operator()(const Other& /*op*/) {
        return Code::Invalid;
    }

private:
    void add(const Job& job) {
        meta_.last_txn.value++;
        Metas::put(rows_, {}, meta_);
        Jobs::put(rows_, {meta_.last_txn}, job);
    }

    void remove(InodeId volume, const SnapshotInfo& snapshot) {
        Catalog::erase(rows_, {volume, snapshot.name});
        add({volume, snapshot, {}, {}, Phase::kDropping, now_.age, {}});
    }

    Error objection(const Job& job) const {
        if (Catalog::has(rows_, {job.volume, job.snapshot.name})) return {Code::Exists, "a snapshot has this name"};
        if (list(rows_, job.volume).snapshots.size() < kMostSnapshots) return {};
        return {Code::TooLarge, fmt::format("a volume has at most {} snapshots; delete one", kMostSnapshots)};
    }

    // Publishes the name unless there is an error, and tells the client or the schedule.
    void conclude(const Job& job, const Error& error) {
        const bool taken = error.code == Code::Ok;
        if (taken) Catalog::put(rows_, {job.volume, job.snapshot.name}, job.snapshot);
        if (job.client != ClientId{})
            outcome_.late.push_back({job.client, job.request, {error, taken ? wire::encode(job.snapshot) : ""}});
        std::optional<ScheduleRow> row = job.snapshot.series.empty() ? std::nullopt : Schedules::get(rows_, {job.volume});
        if (!row) return;
        if (error.code == Code::NotFound) return Schedules::erase(rows_, {job.volume}); // The volume was removed.
        row->failure = error;
        row->failures = taken ? 0 : row->failures + 1;
        for (ScheduledSeries& one : row->series) {
            if (!taken || one.series.name != job.snapshot.series) continue;
            one.last = job.snapshot.taken;
            prune(job.volume, one.series);
        }
        Schedules::put(rows_, {job.volume}, *row);
    }

    // By count and not by time, so that a wrong clock cannot remove all of them.
    void prune(InodeId volume, const Series& series) {
        const std::vector<SnapshotInfo> all = list(rows_, volume).snapshots;
        u32 newer = 0;
        for (const SnapshotInfo& snapshot : std::views::reverse(all))
            if (snapshot.series == series.name && newer++ >= series.keep) remove(volume, snapshot);
    }

    store::Transaction& rows_;
    const raft::Time now_;
    const raft::Command& command_;
    raft::Outcome& outcome_;
    Meta meta_;
};

} // namespace

bool isCommand(const Request& request) {
    return std::visit([]<class Op>(const Op&) { return Among<Op, CreateSnapshot, DeleteSnapshot, SetSchedule, PhaseDone>; },
                      request);
}

void apply(store::Transaction& rows, raft::Time now, const raft::Command& command, const Request& request,
           raft::Outcome& outcome) {
    outcome.answer = raft::Answer{};
    const Result<> done = std::visit(Applying(rows, now, command, outcome), request);
    if (!done) outcome.answer = raft::Answer{done.error(), {}};
}

ListSnapshots::Reply list(const store::Reader& rows, InodeId volume) {
    const ScheduleRow schedule = Schedules::get(rows, {volume}).value_or(ScheduleRow{});
    ListSnapshots::Reply reply{{}, {}, schedule.limit, schedule.failure};
    for (const ScheduledSeries& one : schedule.series) reply.series.push_back(one.series);
    Catalog::scan(rows, VolumeKey{volume}, [&](const CatalogKey&, const SnapshotInfo& snapshot) {
        reply.snapshots.push_back(snapshot);
        return true;
    });
    std::ranges::sort(reply.snapshots, {}, &SnapshotInfo::id);
    return reply;
}

} // namespace skua::cdc::snapshots
