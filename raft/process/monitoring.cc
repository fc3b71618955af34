#include "raft/process/monitoring.h"

#include <fmt/format.h>
#include "core/base/version.h"

namespace skua::raft {

namespace {
// As `skua admin` takes it.
std::string nameOf(GroupId group) {
    if (group == kRegistryGroup) return "registry";
    if (group == kCoordinatorGroup) return "cdc";
    return fmt::format("shard:{}", numberOf(group));
}

net::Observed observed(const Server& server, const LagWatch& lag, const std::string& role, Moment now) {
    net::Observed all;
    all.troubles = server.troubles();
    auto add = [&](const char* name, const char* help, double value,
                   std::vector<std::pair<std::string, std::string>> labels = {}) {
        all.samples.push_back({name, help, std::move(labels), value});
    };
    add("skua_build_info", "Release and role of this process; always 1", 1, {{"release", SKUA_VERSION}, {"role", role}});
    const Admission::Counters& counters = server.admission().counters();
    add("skua_requests_admitted_total", "Requests that this server took", static_cast<double>(counters.admitted));
    add("skua_requests_refused_total", "Requests that were told to come again later, because too many waited",
        static_cast<double>(counters.refused));
    add("skua_requests_waiting", "Requests that nobody has looked at yet", static_cast<double>(server.admission().queued()));
    add("skua_metadata_disk_low", "1 if the disk of this server is almost full", server.low());
    add("skua_clock_wrong", "1 if the clock is over a minute from that of most other servers", server.clockIsWrong());
    add("skua_log_writes_total", "Writes to the log that are durable", static_cast<double>(server.writes().durableWrite()));
    const std::vector<GroupStatus> groups = server.status(now);
    auto each = [&](const char* name, const char* help, auto value) {
        for (const GroupStatus& g : groups) add(name, help, static_cast<double>(value(g)), {{"group", nameOf(g.group)}});
    };
    each("skua_group_up", "0 if this server's copy of the group is damaged or stopped",
         [](const GroupStatus& g) { return g.trouble.empty(); });
    each("skua_group_leading", "1 if this server leads the group", [](const GroupStatus& g) { return g.leading; });
    each("skua_group_applied_entries_total", "Changes that this copy of the group has applied",
         [](const GroupStatus& g) { return g.applied.value; });
    each("skua_group_unapplied_entries", "Changes in this server's log that are not applied yet",
         [](const GroupStatus& g) { return g.last.value - std::min(g.last.value, g.applied.value); });
    each("skua_group_behind_seconds", "For how long this copy of the group has not caught up with a leader",
         [&](const GroupStatus& g) { return lag.secondsBehind(g.group); });
    for (const GroupStatus& g : groups)
        if (!g.trouble.empty()) all.troubles.push_back(fmt::format("The group {} is down here: {}", nameOf(g.group), g.trouble));
    if (server.low()) all.troubles.push_back("The disk of this server is almost full.");
    if (server.clockIsWrong())
        all.troubles.push_back("The clock of this machine is over a minute from that of most other servers.");
    return all;
}

} // namespace

Task<> Monitoring::publish(const Server& server, const net::Server& network, std::string role) {
    while (true) {
        net::Observed seen = observed(server, lag_, role, {ring_.now(), ring_.wall()});
        network.observe(seen.samples);
        monitor_.publish(std::move(seen));
        co_await sleepFor(ring_, toNextMultiple(ring_.now(), net::kObserveNs));
    }
}

// It waits for nothing but the clock, because a disk that hangs is one cause of lag.
Task<> Monitoring::watchLag(Server& server, const registry::ClusterMap& map, u64 store) {
    while (true) {
        co_await sleepFor(ring_, toNextMultiple(ring_.now(), kSecond));
        lag_.look(server, map, store, ring_.now());
        server.setTrouble("lag", lag_.trouble());
    }
}

} // namespace skua::raft
