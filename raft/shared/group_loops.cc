#include "raft/shared/group_loops.h"

#include <algorithm>
#include <numeric>
#include "core/base/random.h"

namespace skua::raft {

GroupLoops::GroupLoops(store::Kv& main, Others others) : rows_(std::move(others.rows)), run_(std::move(others.run)) {
    rows_.insert(rows_.begin(), &main);
}

// A server often leads every second or third group. Each round starts at another loop, so that those do not all get the same one.
std::size_t GroupLoops::loopOf(GroupId group) {
    const auto [known, added] = loops_.try_emplace(group);
    if (added) {
        const std::size_t turn = loops_.size() - 1, round = turn / count();
        known->second = (turn + (round == 0 ? 0 : Random(round).below(count()))) % count();
    }
    return known->second;
}

void GroupLoops::spread(std::span<const Work> work) {
    std::vector<std::vector<const Job*>> queues(count());
    std::vector<std::size_t> items(count());
    for (const Work& one : work) {
        const std::size_t loop = loopOf(one.group);
        queues[loop].push_back(&one.job);
        items[loop] += one.items;
    }
    const std::size_t saved = std::accumulate(items.begin(), items.end(), std::size_t{0}) - std::ranges::max(items);
    if (saved < kWorthItems) {
        for (const Work& one : work) one.job();
        return;
    }
    std::vector<Job> jobs(count());
    for (std::size_t loop = 0; loop < count(); loop++) {
        if (queues[loop].empty()) continue;
        jobs[loop] = [&queue = queues[loop]] {
            for (const Job* job : queue) (*job)();
        };
    }
    run_(jobs);
}

} // namespace skua::raft
