#include "raft/replica/fetches.h"

#include "raft/replica/replica_rows.h"

namespace skua::raft {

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
