// Fetches: the jobs of one group that bring rows into the cache, so that the host's thread need not wait for the disk. Pure.
//
//   a request or an entry misses the cache ─► begin() ─► Effects::fetches ─► another thread ─► Server::fetched() ─► end()
//
// The request is then tried again, and may wait for the disk. So a fetch decides nothing: if it reads too little or fails, the
// second try only takes longer.
#pragma once

#include <deque>
#include <map>
#include "raft/rows/replica_rows.h"
#include "raft/shared/effects.h"

namespace skua::raft {

inline constexpr u64 kFetchHangsNs = 5 * kSecond;

class Fetches {
public:
    explicit Fetches(GroupId group) : group_(group) {}
    // The jobs run in order, and each sees what the earlier ones would write. Returns the number of the fetch, which is not 0.
    u64 begin(Monotonic now, std::vector<StateMachine::Prefetch> jobs, bool recent, Effects& out);
    // The same for committed entries, of which the first has missed the cache.
    u64 beginFor(Monotonic now, const std::deque<Entry>& entries, const ReplicaRows& rows, Effects& out);
    // The entry has had its fetch, so it may wait for the disk.
    bool covered(Index entry) const { return entry <= coveredUpTo_; }
    void end(u64 number) { begun_.erase(number); }
    // The disk does not answer, so another server should lead the group.
    bool hang(Monotonic now) const { return !begun_.empty() && now.value > begun_.begin()->second.value + kFetchHangsNs; }

private:
    const GroupId group_;
    std::map<u64, Monotonic> begun_; // by number
    u64 last_ = 0;
    Index coveredUpTo_;
    std::size_t together_ = 1; // entries of the last fetch, at most
};

} // namespace skua::raft
