// admin upgrade: which server runs which release, and the cluster's level: what it waits for, holding it back, finishing.
#include <filesystem>
#include "client/cli/admin/admin.h"
#include "client/cli/all.h"
#include "client/cli/cluster/local_cluster.h"
#include "client/admin/upgrade.h"

namespace skua::cli {

namespace {

constexpr int kLooks = 60; // 250 ms apart: a new leader of the registry has heard everybody by then, and folders are written

struct Word {
    bool hold = false, finish = false, json = false;
};

Task<> pause(Client& client) {
    Sleep nap(client.clock, 250 * kMillisecond);
    co_await nap;
    co_return Ok{};
}

std::string registryLeader(const Client& client) {
    for (const auto& [id, hint] : client.cluster.serverHints())
        for (const registry::ServerRow& row : client.cluster.map().servers)
            if (row.id.value == id && hint.up && std::ranges::count(hint.leads, kRegistryGroup)) return row.name;
    return {};
}

Task<Result<UpgradeFacts>> look(Client& client, std::string config) {
    UpgradeFacts facts;
    for (int i = 0; i < kLooks; i++) {
        auto levels = co_await levelsOf(client);
        if (!levels) co_return levels.error();
        facts.levels = std::move(*levels);
        if (!facts.levels || !facts.levels->listening) break;
        co_await pause(client);
    }
    CO_TRY_OK(co_await client.cluster.refresh());
    facts.map = client.cluster.map();
    facts.registry = registryLeader(client);
    facts.restart = [config](const std::string& server) -> std::string {
        const LocalCluster cluster(std::filesystem::path(config).parent_path().string());
        if (config.empty() || !cluster.commandOf(server)) return {};
        const std::string dir = cluster.dir() == defaultClusterFolder() ? std::string() : " --dir " + shellQuoted(cluster.dir());
        const std::string start = "skua cluster start " + server + dir;
        return cluster.running(server) ? "skua cluster kill " + server + dir + " && " + start : start;
    };
    co_return facts;
}

void show(const UpgradeFacts& facts, bool as_json) {
    const UpgradeReport report = reportUpgrade(facts);
    if (as_json) {
        nlohmann::json out = {{"level", report.level}, {"under_way", report.under_way}, {"servers", report.servers},
                              {"waits", report.waits}, {"text", report.headline},       {"next", report.next}};
        out["newest"] = facts.levels ? nlohmann::json(facts.levels->newest) : nlohmann::json();
        out["held"] = facts.levels && facts.levels->hold.held;
        out["begins_in_s"] = facts.levels && facts.levels->rises_in_ms ? nlohmann::json((facts.levels->rises_in_ms + 999) / 1000)
                                                                       : nlohmann::json();
        return print(out);
    }
    print(report.table + report.headline + "\n");
    if (!report.next.empty()) print("next: " + report.next + "\n");
}

// The word is kept once a server has it in its folder: then the registry's next leader knows it, too.
Task<Result<>> say(Client& client, std::string config, Word word) {
    CO_TRY(UpgradeFacts facts, co_await look(client, config));
    if (!facts.levels)
        co_return Error(Code::NotSupported,
                        "the level cannot rise yet, because the registry's leader runs an earlier release; `skua admin "
                        "upgrade` says what to do");
    const registry::Upgrade request{word.hold};
    const auto done = co_await client.metadata.caller().query(kRegistryGroup, request);
    if (!done && done.code() == Code::Conflict) {
        show(facts, word.json);
        co_return Error(Code::Busy, "the level cannot rise yet, because a server does not respond or runs an earlier release");
    }
    CO_TRY_OK(done);
    for (int i = 0; i < kLooks; i++) {
        CO_TRY(facts, co_await look(client, config));
        if (!facts.levels) break;
        const bool rises = facts.levels->level < facts.levels->newest || reportUpgrade(facts).under_way;
        if (word.hold ? facts.levels->kept : !rises) break;
        co_await pause(client);
    }
    show(facts, word.json);
    co_return Ok{};
}

} // namespace

Task<Result<std::optional<registry::GetLevels::Reply>>> levelsOf(Client& client) {
    const registry::GetLevels request;
    auto levels = co_await client.metadata.caller().query(kRegistryGroup, request);
    if (levels) co_return std::optional(std::move(*levels));
    // Release 2 does not know the request.
    if (levels.code() != Code::Invalid && levels.code() != Code::NotPermitted) co_return levels.error();
    co_return std::optional<registry::GetLevels::Reply>();
}

void addAdminUpgrade(Commands& all) {
    auto o = std::make_shared<Word>();
    Flags& f = all.add(
        "admin upgrade", "Shows the releases of all servers, and the next step of an upgrade", "skua admin upgrade", [&all, o] {
            if (o->hold && o->finish) return usage("use --hold or --finish, not both");
            return withProcess(all.settings, [&](client::Process& process) {
                const std::string config = process.config().file();
                if (o->hold || o->finish)
                    return withClusterKey(process, [&](Client& client, net::Pool&) { return say(client, config, *o); });
                auto facts = process.run(look(process.client(), config));
                if (!facts) return fail(facts.error());
                show(*facts, o->json);
                return kFine;
            });
        });
    f.note(
        "The cluster's level rises by itself ten minutes after the last server was upgraded. From then on, earlier releases "
        "cannot open the servers' folders any more.");
    f.flag("--hold", o->hold, "Keep the level, so that the previous release can be installed again");
    f.flag("--finish", o->finish,
           "Raise the level now, also after --hold. Fails if a server does not respond or runs an earlier release");
    f.flag("--json", o->json, "Print JSON: level, newest, held, begins_in_s, under_way, servers[], waits[], next");
}

} // namespace skua::cli
