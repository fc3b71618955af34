#include "client/admin/upgrade.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua::admin {

namespace {

using registry::Behind;

constexpr int kLooks = 60; // 250 ms apart: a new leader of the registry has heard everybody by then, and folders are written

std::string whyOf(const registry::ServerRow& row, const registry::ServerLevel& s) {
    switch (s.behind) {
        case Behind::kNothing: break;
        case Behind::kRelease: return row.name + " runs an earlier release";
        case Behind::kAway:
            return fmt::format("{} at {} has not responded for {}", row.name, row.address.text, spanText(s.silent_ms));
        case Behind::kFolder:
            return row.name + " has not written the level into its folder yet; if this takes long, its log says why";
    }
    return {};
}

std::string stateOf(const registry::ServerLevel& s) {
    if (s.behind == Behind::kAway) return "no response for " + spanText(s.silent_ms);
    if (s.release.empty()) return "an earlier release";
    return fmt::format("release {}, knows level {}{}", s.release, s.level,
                       s.behind == Behind::kFolder ? "; not yet in its folder" : "");
}

// What is away comes first: nobody should restart a second server meanwhile.
std::string nextFor(const UpgradeFacts& facts, const registry::ServerRow& row, Behind behind) {
    const std::string here = facts.restart ? facts.restart(row.name) : std::string();
    if (!here.empty()) return here;
    const std::string where = row.name + " at " + row.address.text;
    if (behind == Behind::kRelease)
        return fmt::format("install this release on the machine of {}, and restart the server", where);
    if (row.role != registry::ServerRole::kBlocks)
        return fmt::format("start {}; if it is lost for good: skua admin replace-server {} --with ANOTHER", where, row.name);
    std::string lost;
    for (const registry::DiskRow& disk : facts.map.disks)
        if (disk.server == row.id)
            lost = fmt::format("; if it is lost for good: skua admin confirm-dead --disk {}", disk.id.value);
    return "start " + where + lost;
}

void addServers(const UpgradeFacts& facts, UpgradeReport& report) {
    std::size_t widest = 0;
    for (const auto& s : facts.levels->servers)
        if (const auto* row = serverWithId(facts.map, s.id)) widest = std::max(widest, row->name.size());
    Behind first = Behind::kNothing;
    for (const registry::ServerLevel& s : facts.levels->servers) {
        const registry::ServerRow* row = serverWithId(facts.map, s.id);
        if (!row) continue;
        const std::string why = whyOf(*row, s);
        const bool told = !s.release.empty();
        report.servers.push_back({{"name", row->name}, {"address", row->address.text}, {"waits", why}});
        nlohmann::json& one = report.servers.back();
        one["release"] = told ? nlohmann::json(s.release) : nlohmann::json();
        one["level"] = told ? nlohmann::json(s.level) : nlohmann::json();
        one["format"] = told ? nlohmann::json(s.format) : nlohmann::json();
        report.table += fmt::format("{:<{}}  {}\n", row->name, widest, stateOf(s));
        if (why.empty()) continue;
        report.waits.push_back(why);
        report.wants_attention = report.wants_attention || s.behind != Behind::kFolder; // that takes some seconds
        if (first != Behind::kNothing && (first == Behind::kAway || s.behind != Behind::kAway)) continue;
        if (s.behind != Behind::kFolder) report.next = nextFor(facts, *row, first = s.behind);
    }
}

} // namespace

UpgradeReport reportUpgrade(const UpgradeFacts& facts) {
    UpgradeReport report;
    report.servers = nlohmann::json::array();
    if (!facts.levels) {
        report.under_way = true;
        const std::string who = facts.registry.empty() ? "" : ", " + facts.registry + ",";
        report.headline = fmt::format(
            "The cluster has level {}. The registry's leader{} runs an earlier release, which does not know the releases of the "
            "others.",
            report.level, who);
        for (const registry::ServerRow& row : facts.map.servers)
            if (row.name == facts.registry) report.next = nextFor(facts, row, Behind::kRelease);
        return report;
    }
    const registry::GetLevels::Reply& l = *facts.levels;
    report.level = l.level;
    addServers(facts, report);
    u32 groups = l.ready;
    for (const auto& s : l.servers)
        if (s.groups != 0) groups = std::min(groups, s.groups);
    report.under_way = !report.waits.empty() || l.ready < l.level || groups < l.ready || l.newest > l.level;
    if (l.newest <= l.level && l.ready == l.level) report.wants_attention = false; // a silent server delays nothing
    report.wants_attention = report.wants_attention || (l.hold.held && l.newest > l.level);
    const std::string has = fmt::format("The cluster has level {}", l.level);
    u32 next = l.newest; // the highest that every server knows, once they all know a later one
    for (const registry::ServerLevel& server : l.servers)
        if (server.level > l.level) next = std::min(next, server.level);
    if (l.ready < l.level) {
        report.headline = fmt::format("{}, and will use it when all servers have written it into their folders.", has);
    } else if (groups < l.ready) {
        report.headline = fmt::format("{}; its metadata groups are switching to it.", has);
    } else if (l.newest <= l.level) {
        report.headline = has + (report.waits.empty() ? ", and no server knows a later one, so there is nothing to do." : ".");
    } else if (!report.waits.empty()) {
        report.headline = fmt::format("{}. Level {} begins when every server knows it.", has, next);
    } else {
        report.next = "skua admin upgrade --finish";
        if (l.hold.held)
            report.headline =
                fmt::format("{}. Every server knows level {}, but an administrator has stopped it with --hold.", has, next);
        else
            report.headline = fmt::format("{}. Every server knows level {}, which begins {}.", has, next,
                                          l.rises_in_ms ? "in " + spanText(l.rises_in_ms) : "in ten minutes");
        if (l.rises_in_ms > 11 * kMinute / kMillisecond)
            report.headline +=
                " It waits a day after the last client of an earlier release, because such clients cannot read "
                "files that are edited at that level. Upgrade all clients first.";
    }
    return report;
}

Task<Result<std::optional<registry::GetLevels::Reply>>> levelsOf(Client& client) {
    auto levels = co_await askGroup<registry::GetLevels>(client, kRegistryGroup);
    if (levels) co_return std::optional(std::move(*levels));
    // Release 2 does not know the request.
    if (levels.code() != Code::Invalid && levels.code() != Code::NotPermitted) co_return levels.error();
    co_return std::optional<registry::GetLevels::Reply>();
}

Task<Result<>> lookAtUpgrade(Client& client, UpgradeFacts& facts) {
    for (int i = 0; i < kLooks; i++) {
        CO_TRY(facts.levels, co_await levelsOf(client));
        if (!facts.levels || !facts.levels->listening) break;
        co_await sleepFor(client.clock, 250 * kMillisecond);
    }
    CO_TRY_OK(co_await client.cluster.refresh());
    facts.map = client.cluster.map();
    facts.registry = serverName(facts.map, leaderOf(client.cluster.serverHints(), kRegistryGroup), "");
    co_return Ok{};
}

// A hold is kept once a server has it in its folder: then the registry's next leader knows it, too.
Task<Result<bool>> steerUpgrade(Client& client, bool hold, UpgradeFacts& facts) {
    CO_TRY_OK(co_await lookAtUpgrade(client, facts));
    if (!facts.levels)
        co_return Error(Code::NotSupported,
                        "the level cannot rise yet, because the registry's leader runs an earlier release; `skua admin "
                        "upgrade` says what to do");
    const registry::Upgrade request{hold};
    const auto done = co_await client.metadata.caller.query(kRegistryGroup, request);
    if (done.code() == Code::Conflict) co_return false;
    CO_TRY_OK(done);
    for (int i = 0; i < kLooks; i++) {
        CO_TRY_OK(co_await lookAtUpgrade(client, facts));
        if (!facts.levels) break;
        const bool rises = facts.levels->level < facts.levels->newest || reportUpgrade(facts).under_way;
        if (hold ? facts.levels->kept : !rises) break;
        co_await sleepFor(client.clock, 250 * kMillisecond);
    }
    co_return true;
}

} // namespace skua::admin
