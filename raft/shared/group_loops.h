// GroupLoops: which event loop of a host works on the rows of which group.
//
//   the main loop: sockets, consensus, admission ─ spread() ─► each loop applies the entries of its groups, or answers their
//   reads ─► the main loop goes on with the outcomes
//
// The main loop waits meanwhile, and is the first of the loops itself. So the work on one group may read what all groups share,
// and may change only that group's state machine and rows. Each loop has a Kv of its own, and all of them lead to the same rows.
// Nothing stored says which loop has a group, so their number may change with every start.
//
// Thread-safety: the main loop's; pure.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <vector>
#include "core/store/kv.h"

namespace skua::raft {

class GroupLoops {
public:
    using Job = std::function<void()>;
    // Runs each job that is not empty on the loop with its number, and returns when all have ended.
    using RunAll = std::function<void(std::span<const Job>)>;
    struct Others { // beside the main loop
        std::vector<store::Kv*> rows;
        RunAll run;
    };
    struct Work {
        GroupId group;
        std::size_t items = 0; // entries or reads
        Job job;
    };
    // Waking other threads takes about as long as so many items.
    static constexpr std::size_t kWorthItems = 8;

    GroupLoops(store::Kv& main, Others others);
    std::size_t count() const { return rows_.size(); }
    bool several() const { return count() > 1; }
    // Groups get their loops in turn, when they are first named.
    std::size_t loopOf(GroupId group);
    store::Kv& rowsOf(GroupId group) { return *rows_[loopOf(group)]; }
    // Has the rows of all groups only while nothing has been written.
    store::Kv& mainRows() const { return *rows_.front(); }
    // Does all of it. The jobs of one loop run in their order.
    void spread(std::span<const Work> work);

private:
    std::vector<store::Kv*> rows_;
    RunAll run_;
    std::map<GroupId, std::size_t> loops_;
};

} // namespace skua::raft
