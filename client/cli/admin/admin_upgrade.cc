// admin upgrade: which server runs which release, and the cluster's level: what it waits for, holding it back, finishing.
#include "client/admin/upgrade.h"
#include "client/cli/admin/admin.h"
#include "client/local/local_cluster.h"

namespace skua::cli {

namespace {

struct Word {
    bool hold = false, finish = false, json = false;
};

// Empty: it is no server of a local cluster.
std::string restartCommand(const std::string& config, const std::string& server) {
    const auto cluster = local::LocalCluster::of(config);
    if (config.empty() || !cluster.commandOf(server)) return {};
    const std::string dir = cluster.dir() == defaultClusterFolder() ? std::string() : " --dir " + shellQuoted(cluster.dir());
    const std::string start = "skua cluster start " + server + dir;
    return cluster.running(server) ? "skua cluster kill " + server + dir + " && " + start : start;
}

void show(const admin::UpgradeFacts& facts, bool as_json) {
    const admin::UpgradeReport report = reportUpgrade(facts);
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

Task<Result<>> upgrade(Client& client, std::string config, Word word) {
    admin::UpgradeFacts facts;
    facts.restart = std::bind_front(restartCommand, config);
    bool accepted = true;
    if (word.hold || word.finish) {
        CO_TRY(accepted, co_await admin::steerUpgrade(client, word.hold, facts));
    } else {
        CO_TRY_OK(co_await admin::lookAtUpgrade(client, facts));
    }
    show(facts, word.json);
    if (accepted) co_return Ok{};
    co_return Error(Code::Busy, "the level cannot rise yet, because a server does not respond or runs an earlier release");
}

} // namespace

void addAdminUpgrade(Commands& all) {
    auto o = std::make_shared<Word>();
    Flags& f = all.add(
        "admin upgrade", "Shows the releases of all servers, and the next step of an upgrade", "skua admin upgrade", [&all, o] {
            if (o->hold && o->finish) return usage("use --hold or --finish, not both");
            return withProcess(all.settings, [&](client::Process& process) {
                const std::string config = process.config().file();
                if (!o->hold && !o->finish)
                    return withClient(process, [&](Client& client) { return upgrade(client, config, *o); });
                return withClusterKey(process, [&](Client& client, net::Pool&) { return upgrade(client, config, *o); });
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
