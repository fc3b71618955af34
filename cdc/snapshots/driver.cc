#include "cdc/snapshots/driver.h"

#include <fmt/format.h>
#include <set>
#include "core/base/values.h"
#include "core/data/time_name.h"

namespace skua::cdc::snapshots {

namespace {

constexpr u64 kLookEvery = 200 * kMillisecond, kScheduleRetry = 30 * kSecond;
constexpr std::size_t kScheduledAtOnce = 4; // Most schedules are due at the same moment.
constexpr u32 kFailuresOfTrouble = 10;

// Empty: the phase may go on.
std::string_view whyTooLate(const Job& job, Age now) {
    const u64 waited = now.value - std::min(now, job.since).value;
    switch (job.phase) {
        case Phase::kQueued: return waited < 10 * kSecond ? "" : "an earlier snapshot of this volume still waits for a shard";
        case Phase::kProbing: return waited < 5 * kSecond ? "" : "a shard does not answer; `skua status` says which";
        case Phase::kDraining: return waited < shard::kLongestPause ? "" : "a rename or mkdir between shards takes too long";
        case Phase::kDropping: return "";
        default: return waited < shard::kLongestPause ? "" : "a shard answers too slowly";
    }
}

bool isDrained(const store::Reader& rows, const Job& job, TxnId lowest) {
    bool drained = true;
    const auto look = [&](const TxnKey& key, const Txn& txn) {
        if (key.txn > job.barrier) return false;
        drained = !job.concerns(txn);
        return drained;
    };
    Txns::scan(rows, Txns::All{}, look, TxnKey{lowest});
    return drained && !rows.failed();
}

// A recovery can lose a deletion in a shard, or a name here. The volume's earlier jobs have ended, so the names are complete.
void dropNameless(const store::Reader& rows, const Job& job, ShardId shard, const std::vector<SnapshotId>& there,
                  raft::Leader& leader) {
    const std::vector<SnapshotInfo> named = list(rows, job.volume).snapshots;
    for (const SnapshotId id : there)
        if (id < job.snapshot.id && !std::ranges::binary_search(named, id, {}, &SnapshotInfo::id) && !rows.failed())
            leader.call(groupOf(shard), net::encodeRequest(shard::DropSnapshot{job.volume, id}), /*token=*/0);
}

std::string encodedRequestOf(const Job& job) {
    switch (job.phase) {
        case Phase::kFreezing: return net::encodeRequest(shard::Freeze{job.volume, job.snapshot.id});
        case Phase::kCutting: return net::encodeRequest(shard::Cut{job.volume, job.snapshot.id});
        case Phase::kDropping: return net::encodeRequest(shard::DropSnapshot{job.volume, job.snapshot.id});
        default: return net::encodeRequest(shard::GetSnapshots{job.volume});
    }
}

} // namespace

void Driver::load(const store::Reader& rows) {
    std::map<TxnId, Running> loaded;
    const auto take = [&](const TxnKey& key, const Job& job) {
        const auto known = jobs_.find(key.txn);
        if (known != jobs_.end() && known->second.job.phase == job.phase) loaded.insert(*known);
        else loaded.emplace(key.txn, Running{job});
        return true;
    };
    Jobs::scan(rows, Jobs::All{}, take, TxnKey{first_});
    if (rows.failed()) return;
    jobs_ = std::move(loaded);
    if (!jobs_.empty()) first_ = jobs_.begin()->first;
    stale_ = false;
    scheduled_ = true;
}

bool Driver::holdsBack(TxnId id, const Txn& txn) const {
    return stale_ || std::ranges::any_of(jobs_, [&](const auto& one) {
               const Job& job = one.second.job;
               return job.phase >= Phase::kDraining && job.phase <= Phase::kCutting && id > job.barrier && job.concerns(txn);
           });
}

bool Driver::hasRoomFor(const Request& request) const {
    const auto volumeOf = [](const auto& op) {
        if constexpr (requires { op.volume; }) return op.volume;
        else return InodeId{};
    };
    const InodeId volume = std::visit(volumeOf, request);
    const auto own = std::ranges::count(jobs_, volume, [](const auto& one) { return one.second.job.volume; });
    return jobs_.size() < kMostJobs && static_cast<std::size_t>(own) < kMostJobsOfAVolume;
}

void Driver::end(TxnId id, Running& running, const Error& error, raft::Leader& leader) {
    running.ended = true;
    leader.propose(net::encodeRequest(PhaseDone{id, static_cast<u8>(running.job.phase), error}));
}

void Driver::askShards(TxnId id, Running& running, raft::Leader& leader, u64& last_token) {
    running.asked = true;
    running.unanswered = running.job.snapshot.shards;
    const std::string body = encodedRequestOf(running.job);
    for (u16 shard = 0; shard < running.job.snapshot.shards; shard++) {
        calls_[++last_token] = {id, running.job.phase, ShardId{shard}};
        leader.call(groupOf(ShardId{shard}), body, last_token);
    }
}

void Driver::lead(const store::Reader& rows, raft::Time now, TxnId lowest, raft::Leader& leader, u64& last_token) {
    if (stale_) load(rows);
    if (stale_) return;
    std::set<InodeId> busy;
    for (auto& [id, running] : jobs_) {
        const Job& job = running.job;
        const bool first = busy.insert(job.volume).second;
        if (running.ended) continue;
        const bool waits = job.phase == Phase::kQueued || job.phase == Phase::kDraining;
        if (job.phase == Phase::kQueued ? first : job.phase == Phase::kDraining && isDrained(rows, job, lowest)) {
            end(id, running, {}, leader);
        } else if (const std::string_view why = whyTooLate(job, now.age); !why.empty()) {
            end(id, running, {Code::Conflict, why}, leader);
        } else if (!waits && !running.asked && first && now.age >= running.again) {
            running.again = {now.age.value + kSecond};
            askShards(id, running, leader, last_token);
        }
    }
    if (scheduled_ && now.sure && now.age.value >= looked_.value + kLookEvery) followSchedules(rows, now, leader);
}

void Driver::heard(const store::Reader& rows, u64 token, const Result<std::string>& reply, raft::Leader& leader) {
    const auto call = calls_.extract(token);
    const auto found = call ? jobs_.find(call.mapped().job) : jobs_.end();
    if (found == jobs_.end() || found->second.job.phase != call.mapped().phase || found->second.ended) return;
    Running& running = found->second;
    running.unanswered--;
    if (running.job.phase == Phase::kDropping) {
        if (!reply) running.error = reply.error();
        if (running.unanswered > 0) return;
        if (std::exchange(running.error, {}).code == Code::Ok) end(found->first, running, {}, leader);
        else running.asked = false;
        return;
    }
    if (!reply) {
        const bool final = reply.code() == Code::NotFound || reply.code() == Code::NotSupported;
        return end(found->first, running, {final ? reply.code() : Code::Conflict, reply.error().detail}, leader);
    }
    if (shard::GetSnapshots::Reply has; running.job.phase == Phase::kProbing && wire::decode(*reply, has)) {
        running.kept_bytes += has.kept_bytes;
        dropNameless(rows, running.job, call.mapped().shard, has.snapshots, leader);
    }
    if (running.unanswered > 0) return;
    Error error;
    const u64 limit = running.kept_bytes == 0 ? 0 : Schedules::get(rows, {running.job.volume}).value_or(ScheduleRow{}).limit;
    if (limit != 0 && running.kept_bytes > limit)
        error = {
            Code::OverQuota,
            fmt::format(
                "the snapshots keep more than their limit of {}; delete some, or raise it with `skua snapshot schedule --limit`",
                bytesText(limit))};
    end(found->first, running, error, leader);
}

void Driver::followSchedules(const store::Reader& rows, raft::Time now, raft::Leader& leader) {
    looked_ = now.age;
    std::set<InodeId> busy;
    for (const auto& [_, running] : jobs_) busy.insert(running.job.volume);
    std::string trouble;
    scheduled_ = false;
    Schedules::scan(rows, Schedules::All{}, [&](const VolumeKey& key, const ScheduleRow& row) {
        scheduled_ = true;
        if (row.failures >= kFailuresOfTrouble)
            trouble = fmt::format("The scheduled snapshots of volume {} fail (`skua snapshot schedule` shows it): {}",
                                  key.volume.none() ? "/" : std::to_string(key.volume.value), row.failure.detail);
        const auto due = std::ranges::find_if(row.series, [&](const ScheduledSeries& one) {
            return one.last.value / one.series.period_ns != now.wall.value / one.series.period_ns;
        });
        if (due == row.series.end() || busy.size() >= kScheduledAtOnce || busy.contains(key.volume)) return true;
        const auto [tried, never] = tried_.try_emplace(key.volume);
        if (!never && now.age.value < tried->second.value + (row.failures > 0 ? kScheduleRetry : kSecond)) return true;
        tried->second = now.age;
        busy.insert(key.volume);
        const std::string& series = due->series.name;
        leader.propose(net::encodeRequest(CreateSnapshot{key.volume, timeName(series, now.wall), {}, series}));
        return true;
    });
    scheduled_ = scheduled_ || rows.failed();
    leader.trouble("schedules", trouble);
}

} // namespace skua::cdc::snapshots
