#include "raft/rows/fetches.h"

#include <algorithm>
#include <ranges>
#include "core/base/probe.h"

namespace skua::raft {

namespace {
constexpr std::size_t kMostTogether = 64; // entries
constexpr u64 kMissesInARow = 3;          // Misses that are at most so many entries apart follow one another.
} // namespace

// A fetch does the work of its entries a second time. So it takes many only while one miss of the cache follows another.
u64 Fetches::beginFor(Monotonic now, const std::deque<Entry>& entries, const ReplicaRows& rows, Effects& out) {
    PROBE("an entry waits until its rows are in the cache");
    const bool again = entries.front().index.value <= coveredUpTo_.value + kMissesInARow;
    together_ = again ? std::min(2 * together_, kMostTogether) : 1;
    std::vector<StateMachine::Prefetch> jobs;
    for (const Entry& entry : entries | std::views::take(together_)) {
        coveredUpTo_ = entry.index;
        if (entry.kind != EntryKind::kCommand || !rows.machine().waitsForRows(entry.payload.value)) continue;
        const Command command = entry.command();
        jobs.push_back(rows.machine().prefetch({entry.wall, entry.age, true, rows.level()}, command));
    }
    return begin(now, std::move(jobs), true, out);
}

u64 Fetches::begin(Monotonic now, std::vector<StateMachine::Prefetch> jobs, bool recent, Effects& out) {
    auto all = [group = group_, jobs = std::move(jobs)](const store::Reader& host) {
        const store::Prefixed rows(host, prefixOf(group));
        store::Transaction scratch(rows);
        for (const StateMachine::Prefetch& job : jobs) {
            if (job) job(scratch);
            host.forgive();
        }
    };
    begun_[++last_] = now;
    out.fetches.push_back({group_, last_, recent, std::move(all)});
    return last_;
}

} // namespace skua::raft
