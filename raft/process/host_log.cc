#include "raft/process/host_log.h"

#include "core/base/log.h"
#include "raft/process/fatal.h"

namespace skua::raft {

SegmentLogOptions HostLog::optionsWith(std::function<std::string(GroupId)> state) const {
    SegmentLogOptions options;
    options.log_id = dir_.logId();
    options.state = std::move(state);
    return options;
}

Result<> HostLog::open(u64 idle_segment_bytes, const std::function<void(const Record&)>& visit) {
    if (dir_.logIsToBeMended()) TRY_OK(mend());
    SegmentLogOptions options = optionsWith([this](GroupId g) { return server_.voteRow(g); });
    server_.discover();
    options.was_written = wasWritten_ = server_.groupsWithRows() > 0;
    options.idle_segment_bytes = idle_segment_bytes;
    TRY(log_, SegmentLog::open(ring_, offload_, dir_.logPath(), options, visit));
    return Ok{};
}

// What is left is written again, and the damaged segments go aside. If this is interrupted, it can be done again from the start.
Result<> HostLog::mend() {
    LogRest rest([this](GroupId g) {
        const auto applied = AppliedRow::get(store::Prefixed(rows_.database(), prefixOf(g)), {});
        rows_.database().forgive(); // then it stays down, see ReplicaLog's constructor
        return applied ? applied->index : Index{};
    });
    SegmentLogOptions options = optionsWith([&rest](GroupId g) { return rest.vote(g); });
    options.in_spite_of_damage = true;
    TRY(auto log, SegmentLog::open(ring_, offload_, dir_.logPath(), options, [&](const Record& r) { rest.take(r); }));
    log::warn("continues with what can be read of its damaged log, as an administrator asked; the damage: {}", log->trouble());
    Result<> done = runBlocking(ring_, writeRest(*log, rest));
    (void)runBlocking(ring_, log->settled());
    mended_ = done.has_value();
    return done;
}

Task<Result<>> HostLog::writeRest(SegmentLog& log, LogRest& rest) {
    const std::vector<u64> damaged = log.closedSegments();
    for (auto records = rest.next(kMaxWriteBytes); !records.empty(); records = rest.next(kMaxWriteBytes)) {
        CO_TRY_OK(co_await log.append(std::move(records)));
    }
    CO_TRY_OK(co_await log.begin()); // the votes, where there was nothing else
    co_return log.setAside(damaged, dir_.asidePath() + "/log");
}

void HostLog::finishMending() {
    if (!mended_ || !server_.membersDurable()) return;
    mended_ = false;
    if (auto done = dir_.mendLog(false); !done)
        log::warn("the next start will repair the log once more why=\"{}\"", done.error().message());
}

Task<> HostLog::append(std::vector<RecordToWrite> records, std::function<void()> durable) {
    auto done = co_await log_->append(std::move(records));
    // Without a log there is no promise to make. A restart replays what was promised.
    if (!done) fatal("log cannot be written, ending why=\"{}\"", done.error().message());
    lastAppend_ = ring_.now();
    durable();
    finishMending();
}

Task<> HostLog::tick() {
    log_->noteProgress();
    if (log_->wantsMark() && !log_->full() && ring_.now().value - lastAppend_.value >= 50 * kMillisecond) {
        auto marked = co_await log_->markSynced();
        if (!marked) log::warn("log mark failed why=\"{}\"", marked.error().message());
    }
}

Task<> HostLog::cut() {
    // A new group is flushed at once, because a start that finds no log asks the rows whether there was one.
    if (const std::size_t groups = server_.groupsWithRows(); groups != flushedGroups_ && rows_.settle()) {
        const bool fine = co_await rows_.flush(offload_);
        if (fine) flushedGroups_ = groups;
    }
    const LogCut::Do due = cut_.next(server_, log_->closedSegments(), ring_.now());
    if (due == LogCut::Do::kFlush && rows_.settle()) {
        const bool fine = co_await rows_.flush(offload_);
        if (fine) {
            cut_.flushed();
        } else {
            cut_.giveUp();
            log::error("rows cannot be flushed, the log is kept dir={}", dir_.rowsPath());
        }
    } else if (due == LogCut::Do::kBegin) {
        auto begun = co_await log_->begin(); // votes that only the old segments have
        if (begun) cut_.begun();
        else cut_.giveUp();
    } else if (due == LogCut::Do::kDrop) {
        std::vector<u64> closed = cut_.closed();
        co_await log_->drop(std::move(closed));
        cut_.dropped();
    }
}

} // namespace skua::raft
