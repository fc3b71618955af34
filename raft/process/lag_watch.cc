#include "raft/process/lag_watch.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/cluster/registry_messages.h"

namespace skua::raft {

namespace {
constexpr u64 kLongestStepNs = 5 * kSecond; // A process that was suspended gets time to catch up.
} // namespace

void LagWatch::look(const Server& server, const registry::ClusterMap& map, u64 store, Monotonic now) {
    const u64 passed = std::min(now.value - std::exchange(lookedAt_, now).value, kLongestStepNs);
    std::map<GroupId, Lag> before = std::exchange(groups_, {});
    for (const registry::GroupRow& row : map.groups) {
        const Group* group = server.group(row.id); // One that is down reports that itself.
        if (!group || std::ranges::count(row.members, store, &Member::store) == 0) continue;
        Lag& lag = groups_[row.id] = before[row.id];
        lag.led = group->leader().store != 0;
        lag.target = std::min(lag.target, group->knownCommitted()); // A recovery of the group can lower it.
        if (lag.led && !group->needsRows() && group->applied() >= lag.target) lag = {.target = group->knownCommitted()};
        else lag.behind_ns += passed;
    }
}

u64 LagWatch::secondsBehind(GroupId group) const {
    const auto found = groups_.find(group);
    return found == groups_.end() ? 0 : found->second.behind_ns / kSecond;
}

std::string LagWatch::trouble() const {
    u64 count = 0, longest_ns = 0;
    bool led = true;
    for (const auto& [_, lag] : groups_) {
        if (lag.behind_ns < kBehindNs) continue;
        count++;
        longest_ns = std::max(longest_ns, lag.behind_ns);
        led = led && lag.led;
    }
    if (count == 0) return {};
    const std::string groups = count == 1 ? "a metadata group" : fmt::format("{} metadata groups", count);
    if (!led)
        return fmt::format(
            "It has been behind in {} for {} s, and hears no leader. Check that the other members run, and can reach this "
            "server.",
            groups, longest_ns / kSecond);
    return fmt::format(
        "It has been behind the leader of {} for {} s. Wait if its log says that it copies rows; otherwise check its disk and "
        "its "
        "network, or replace it.",
        groups, longest_ns / kSecond);
}

} // namespace skua::raft
