#include "raft/process/host_rows.h"

#include <algorithm>
#include "core/base/descriptors.h"
#include "core/base/log.h"
#include "raft/process/fatal.h"
#include "raft/rows/replica_rows.h"

namespace skua::raft {

Result<std::unique_ptr<HostRows>> HostRows::open(Ring& ring, const std::string& dir, u64 cache_bytes, unsigned loops) {
    store::RocksdbOptions options{.cache_bytes = cache_bytes, .several_writers = loops > 1};
    options.open_files = std::clamp<u64>(descriptorLimit() / 4, options.open_files, 1 << 16);
    TRY(auto database, store::KvRocksdb::open(dir, options));
    std::unique_ptr<HostRows> rows(new HostRows(ring, dir, loops));
    rows->parts_.reserve(loops);
    rows->parts_.emplace_back(std::move(database));
    while (rows->parts_.size() < loops) rows->parts_.emplace_back(rows->database().forAnotherThread());
    return rows;
}

GroupLoops::Others HostRows::ofOtherLoops() {
    GroupLoops::Others others{{}, [this](std::span<const GroupLoops::Job> jobs) { runAll(jobs); }};
    for (Part& part : std::span(parts_).subspan(1)) others.rows.push_back(&part.buffer);
    return others;
}

// This thread would only wait, so it takes the first job itself, whichever loop that is for.
void HostRows::runAll(std::span<const GroupLoops::Job> jobs) {
    const bool threads = threads_.takes(Loops::kWorthBytes);
    std::vector<const GroupLoops::Job*> here;
    for (std::size_t loop = 0; loop < jobs.size(); loop++) {
        const GroupLoops::Job& job = jobs[loop];
        if (!job) continue;
        if (here.empty() || !threads) {
            here.push_back(&job);
            continue;
        }
        const std::lock_guard posting(lock_);
        running_++;
        const auto run = [this, &job](Ring&) {
            store::KvRocksdb::prepareThread();
            job();
            const std::lock_guard ending(lock_);
            if (--running_ == 0) ended_.notify_one();
        };
        threads_.post(run, loop - 1);
    }
    for (const GroupLoops::Job* job : here) (*job)();
    std::unique_lock waiting(lock_);
    ended_.wait(waiting, [this] { return running_ == 0; });
}

bool HostRows::wantsSettling() const {
    return std::ranges::any_of(parts_, [](const Part& part) { return part.buffer.wantsSettling(); });
}

HostRows::Settled HostRows::settle(std::size_t loop) {
    store::RowBuffer& buffer = parts_[loop].buffer;
    if (buffer.settle()) return Settled::kYes;
    return buffer.refusedForRoom() ? Settled::kNoRoom : Settled::kRefused;
}

// All loops settle as soon as one buffer is full, so that they do it at the same time.
bool HostRows::settle() {
    std::vector<Settled> outcomes(parts_.size(), Settled::kYes);
    std::vector<GroupLoops::Job> jobs(parts_.size());
    for (std::size_t loop = 0; loop < parts_.size(); loop++)
        if (!parts_[loop].buffer.settled()) jobs[loop] = [this, &outcomes, loop] { outcomes[loop] = settle(loop); };
    if (wantsSettling()) {
        runAll(jobs);
    } else {
        for (const GroupLoops::Job& job : jobs)
            if (job) job();
    }
    const Settled worst = std::ranges::max(outcomes);
    if (worst == Settled::kRefused) endProcess();
    return worst == Settled::kYes;
}

void HostRows::endProcess() const {
    const auto troubled = std::ranges::find_if(parts_, [](const Part& part) { return !part.below->trouble().empty(); });
    const std::string why = troubled == parts_.end() ? std::string() : troubled->below->trouble();
    fatal("rows cannot be written, ending dir={} why=\"{}\"", dir_, why);
}

Task<bool> HostRows::flush(Offload& offload) {
    bool fine = false;
    auto job = offload.run([&] { fine = database().flush(); });
    co_await job;
    co_return fine;
}

Task<> HostRows::fetch(Effects::Fetch fetch, std::size_t loop) {
    constexpr unsigned kFetchers = 16; // a flash disk serves so many reads at once
    if (fetch.recent && settle(loop) == Settled::kRefused) endProcess();
    std::optional<Offload>& threads = fetch.recent ? forChanges_ : forReads_;
    if (!threads) threads.emplace(ring_, kFetchers, "fetch");
    auto done = threads->run([&] { fetch.job(*database().prefetcher()); });
    co_await done;
}

Task<> HostRows::giveBack(GroupId group) {
    if (!compactor_) compactor_.emplace(ring_, 1, "compact");
    const std::string from = prefixOf(group), to = wire::afterPrefix(from);
    bool fine = false;
    auto done = compactor_->run([&] { fine = database().flush() && database().compact(from, to); });
    co_await done;
    if (fine) log::info("the space of a group that has left is free group={}", numberOf(group));
    else log::warn("the space of a group that has left is freed only by later compactions group={}", numberOf(group));
}

} // namespace skua::raft
