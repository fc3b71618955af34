// Wrong clocks, by the heartbeats of all processes: they refuse nobody, but `skua status` names them.
#include <fmt/format.h>
#include <algorithm>
#include "raft/consensus/moment.h"
#include "registry/ops/apply.h"
#include "registry/state.h"

namespace skua::registry {

namespace {

std::string inWords(u64 ns) {
    if (ns < 2 * kHour) return fmt::format("{} minutes", std::max<u64>(2, (ns + kMinute / 2) / kMinute));
    if (ns < 2 * kDay) return fmt::format("{} hours", (ns + kHour / 2) / kHour);
    return fmt::format("{} days", (ns + kDay / 2) / kDay);
}

} // namespace

// The right time is the one in the middle of all: the registry's own clock may be the wrong one.
void Registry::nameClocks(const store::Reader& r, raft::Time now, raft::Leader& leader) {
    if (clocksAt_.value != 0 && now.age.value < clocksAt_.value + kSecond) return;
    clocksAt_ = now.age;
    std::vector<std::pair<i64, ServerId>> ahead;
    for (const auto& [id, heard] : memory_.heard)
        if (heard.clock.value != 0 && now.age.value - heard.at.value <= kUpWithin)
            ahead.emplace_back(raft::difference(heard.clock, heard.clock_here), id);
    std::sort(ahead.begin(), ahead.end());
    const i64 right = ahead.empty() ? 0 : ahead[(ahead.size() - 1) / 2].first;
    std::set<ServerId> off;
    for (const auto& [by, id] : ahead) {
        const u64 much = static_cast<u64>(std::abs(by - right));
        const auto server = much > kMostWallOff ? Servers::get(r, {id}) : std::nullopt;
        if (!server) continue;
        off.insert(id);
        leader.trouble(fmt::format("clock {}", id.value),
                       fmt::format("The clock of {} is {} {} most others: set it, and keep it right with NTP.", server->name,
                                   inWords(much), by > right ? "ahead of" : "behind"));
    }
    for (ServerId id : memory_.clocks_off)
        if (!off.contains(id)) leader.trouble(fmt::format("clock {}", id.value), {});
    memory_.clocks_off = std::move(off);
}

} // namespace skua::registry
