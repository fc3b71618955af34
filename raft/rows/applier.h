// Applier: the committed entries of one group that its rows do not have yet. It applies them in order. An entry waits, with all
// behind it, while the disk has no room or while its rows are being fetched (fetches.h).
//
// Thread-safety: none; pure. apply() may run on the group's loop (group_loops.h).
#pragma once

#include <deque>
#include <functional>
#include <vector>
#include "raft/rows/fetches.h"

namespace skua::raft {

class Applier {
public:
    // Without `may_fetch`, an entry waits for the disk instead of a fetch.
    Applier(ReplicaRows& rows, Fetches& fetches, bool may_fetch) : rows_(rows), fetches_(fetches), mayFetch_(may_fetch) {}

    void add(Entry entry) { unapplied_.push_back(std::move(entry)); }
    void clear() { unapplied_.clear(); }
    std::size_t size() const { return unapplied_.size(); }
    bool waitsForFetch() const { return fetch_ != 0; }
    // Returns whether this is the fetch that the entries have waited for.
    bool fetched(u64 number);

    void apply();
    // Passes on each entry that apply() has applied, and begins a fetch if the next one needs it. If a read has failed, the Kv is
    // failed() afterwards. Returns false if the disk has refused a write.
    using Visit = std::function<void(const Entry&, const ReplicaRows::Effect&)>;
    bool finish(Monotonic now, const Visit& visit, Effects& out);

private:
    ReplicaRows& rows_;
    Fetches& fetches_;
    const bool mayFetch_;
    std::deque<Entry> unapplied_;
    u64 fetch_ = 0;
    struct Outcomes {                             // of apply()
        std::vector<ReplicaRows::Effect> effects; // of the first entries of unapplied_, which are in the rows
        ReplicaRows::Done next = ReplicaRows::Done::kYes;
        bool unread = false;
    } outcomes_;
};

} // namespace skua::raft
