// admin: what those who run a cluster need: servers, replace-server, remove-server, fsck. Other commands have their own files.
#include "client/cli/admin/admin.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/admin/check/fsck.h"
#include "client/admin/members.h"
#include "client/cli/all.h"
#include "client/local/disks.h"

namespace skua::cli {

namespace {

Result<int> servers(client::Process& process, bool as_json) {
    Client& client = process.client();
    TRY_OK(process.run(client.cluster.refresh()));
    const std::map<u32, std::string> known = local::diskFolders(process);
    nlohmann::json json = nlohmann::json::array();
    for (const auto& s : client.cluster.map().servers) {
        const bool up = admin::hintIfUp(client.cluster.serverHints(), s.id);
        const std::vector<u32> ids = admin::disksOf(client.cluster.map(), s.id);
        std::string disks;
        nlohmann::json folders = nlohmann::json::object();
        for (const u32 id : ids) {
            disks += (disks.empty() ? "  disks " : ", ") + std::to_string(id);
            const auto folder = known.find(id);
            if (folder == known.end()) continue;
            disks += fmt::format(" ({})", shownName(folder->second));
            folders[std::to_string(id)] = folder->second;
        }
        if (s.role == registry::ServerRole::kBlocks && !up && ids.empty()) continue; // it is retired
        if (as_json)
            json.push_back({{"id", s.id.value},
                            {"name", s.name},
                            {"address", s.address.text},
                            {"domain", s.domain},
                            {"up", up},
                            {"disks", ids},
                            {"folders", folders}});
        else
            print(std::to_string(s.id.value) + "  " + s.name + "  " + s.address.text +
                  (s.domain.empty() ? "" : "  domain " + s.domain) + disks + (up ? "" : "  AWAY") + "\n");
    }
    if (as_json) print(json);
    return kFine;
}

struct Replace {
    std::string name, with;
};

Task<Result<>> takeOver(Client& client, Replace o) {
    CO_TRY(const admin::Replacement done, co_await admin::replaceServer(client, o.name, o.with));
    print(fmt::format("{} {} taken over the groups of {}\n", done.successor, done.shared ? "and other servers have" : "has",
                      done.leaving));
    co_return Ok{};
}

Result<int> replaceHere(client::Process& process, Replace o) {
    const auto cluster = local::LocalCluster::of(process.config().file());
    TRY(const registry::ServerRow row, admin::serverNamed(process.client().cluster.map(), o.name));
    o.name = row.name; // it may have been said by its id
    auto command = cluster.commandOf(o.name);
    if (!command)
        return fail(o.name +
                    " is not a process of a local cluster on this machine; start another server of the same kind, and name it "
                    "with --with");
    if (cluster.running(o.name))
        return fail(
            fmt::format("{0} still runs; stop it with `skua cluster kill {0}`, or name another server with --with", o.name));
    if (auto may = cluster.mayStart({o.name, *command}); !may) return fail(may.error().detail); // nobody has the folder
    TRY(const u64 store, process.run(admin::dispensableStore(process.client(), o.name)));
    auto aside = cluster.setAside({o.name, *command});
    if (!aside) return fail(aside.error().detail);
    if (auto ok = cluster.serve({o.name, *command}); !ok) return fail(ok.error().detail);
    TRY_OK(process.run(admin::waitRejoined(process.client(), o.name, store)));
    print(o.name + " has copied its groups" + (aside->empty() ? "" : "; its old data is in " + *aside) + "\n");
    return kFine;
}

Result<int> removeServer(client::Process& process, const std::string& text) {
    client::Cluster& cluster = process.client().cluster;
    TRY(const registry::ServerRow row, admin::serverNamed(cluster.map(), text));
    if (row.role == registry::ServerRole::kMount) return fail(fmt::format("{} is a mount; unmount it instead", row.name));
    int code = kFine;
    if (row.role != registry::ServerRole::kBlocks) {
        TRY(const std::string successor, admin::successorOf(cluster, row));
        const Replace replace{row.name, successor};
        code = withClusterKey(process, [&](Client& client, net::Pool&) { return takeOver(client, replace); });
    } else if (admin::disksNamed(cluster.map(), row.name)) {
        code = removeDisks(process, row.name);
    }
    if (code == kFine)
        print(fmt::format("the cluster no longer needs {}; if it still runs, stop it and disable its service{}\n", row.name,
                          row.role == registry::ServerRole::kBlocks ? "" : " now, or it may get groups again"));
    return code;
}

Result<int> fsck(client::Process& process) {
    TRY(const admin::Fsck found, process.run(admin::fsck(process.client())));
    for (const auto& what : found.unjudged) print("not judged: " + what + "\n");
    for (const auto& problem : found.problems) print(problem + "\n");
    print(found.endangered.text());
    const bool fine = found.problems.empty() && found.endangered.unreadable == 0;
    if (fine) print(found.endangered.contents == 0 ? "no problems found\n" : "no problems found in the metadata\n");
    return fine ? kFine : kFailed;
}

} // namespace

void addAdmin(Commands& all) {
    const auto add = [&all](const char* name, const char* help, const char* example, auto run) -> Flags& {
        return all.add(name, help, example, [&all, run] { return withProcess(all.settings, run); });
    };
    auto o = std::make_shared<Replace>();
    Flags& f = add("admin replace-server",
                   "Replaces a metadata server that lost its data. Without --with (local clusters only), starts it again "
                   "with an empty folder",
                   "skua admin replace-server shard-1", [o](client::Process& process) -> Result<int> {
                       if (o->with.empty()) return replaceHere(process, *o);
                       return withClusterKey(process, [&](Client& client, net::Pool&) { return takeOver(client, *o); });
                   });
    f.positional("NAME", o->name, "Name or id of the server, as `skua admin servers` shows it");
    f.option("--with", o->with, "Name or id of the server that takes over its groups");
    add("admin remove-server", "Retires a drained block server, or a metadata server whose groups another one can take over",
        "skua admin remove-server blocks-3", [o](client::Process& process) { return removeServer(process, o->name); })
        .positional("NAME", o->name, "Name or id of the server, as `skua admin servers` shows it");
    add("admin fsck", "Checks all metadata while clients work", "skua admin fsck", fsck);
    auto json = std::make_shared<bool>(false);
    add("admin servers", "Lists the servers and their disks", "skua admin servers", [json](client::Process& process) {
        return servers(process, *json);
    }).flag("--json", *json, "Print JSON");
    addAdminBackup(all);
    addAdminClusterKey(all);
    addAdminDisks(all);
    addAdminKey(all);
    addAdminLeaders(all);
    addAdminRebuild(all);
    addAdminRecover(all);
    addAdminRestore(all);
    addAdminScrub(all);
    addAdminSecure(all);
    addAdminShards(all);
    addAdminUpgrade(all);
}

} // namespace skua::cli
