// admin: what those who run a cluster need: servers, replace-server, remove-server, fsck. Other commands have their own files.
#include "client/cli/admin/admin.h"

#include <fmt/format.h>
#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include "client/admin/fsck.h"
#include "client/cli/all.h"
#include "client/cli/cluster/local_cluster.h"
#include "client/cli/status/disk_infos.h"
#include "core/base/config.h"

namespace skua::cli {

namespace {

int servers(client::Process& process, bool as_json) {
    Client& client = process.client();
    if (const auto fresh = process.run(client.cluster.refresh()); !fresh) return fail(fresh.error());
    const std::map<u32, std::string> known = diskFolders(process);
    const auto& hints = client.cluster.serverHints();
    nlohmann::json json = nlohmann::json::array();
    for (const auto& s : client.cluster.map().servers) {
        const auto h = hints.find(s.id.value);
        const bool up = h != hints.end() && h->second.up;
        std::string disks;
        nlohmann::json ids = nlohmann::json::array(), folders = nlohmann::json::object();
        for (const auto& d : client.cluster.map().disks)
            if (d.server == s.id) {
                disks += (disks.empty() ? "  disks " : ", ") + std::to_string(d.id.value);
                ids.push_back(d.id.value);
                const auto folder = known.find(d.id.value);
                if (folder == known.end()) continue;
                disks += fmt::format(" ({})", shownName(folder->second));
                folders[std::to_string(d.id.value)] = folder->second;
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

// --- metadata servers and who leads ---------------------------------------------------------------------------

bool inAGroup(const registry::ClusterMap& map, ServerId id, u64 store) {
    for (const auto& g : map.groups) {
        if (std::ranges::count(g.learners, id, &raft::Member::server) > 0) return true;
        for (const raft::Member& m : g.members)
            if (m.server == id && (store == 0 || m.store == store)) return true;
    }
    return false;
}

bool shareAGroup(const registry::ClusterMap& map, ServerId one, ServerId other) {
    return std::ranges::any_of(map.groups, [&](const registry::GroupRow& g) {
        return std::ranges::count(g.members, one, &raft::Member::server) > 0 &&
               std::ranges::count(g.members, other, &raft::Member::server) > 0;
    });
}

constexpr u64 kHeardMs = 1500; // a server says once a second that it is there

struct Replace {
    std::string name, with;
    u64 patience_s = 600;
};
// Its groups move while clients work; returns when the last one has.
Task<Result<>> replaceServer(Client& client, Replace o) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY(const registry::ServerRow row, serverNamed(client.cluster.map(), o.name));
    const ServerId id = row.id;
    CO_TRY(const registry::ServerRow other, serverNamed(client.cluster.map(), o.with));
    const bool shared = shareAGroup(client.cluster.map(), id, other.id);
    registry::ReplaceServer replace{id, other.id};
    CO_TRY_OK(co_await client.metadata.caller().mutate(kRegistryGroup, replace));
    for (u64 i = 0; i < o.patience_s * 5; i++) {
        CO_TRY_OK(co_await client.cluster.refresh());
        if (!inAGroup(client.cluster.map(), id, 0)) {
            if (shared) print(fmt::format("{} and other servers have taken over the groups of {}\n", other.name, row.name));
            else print(fmt::format("{} has taken over the groups of {}\n", other.name, row.name));
            co_return Ok{};
        }
        Sleep nap(client.clock, 200 * kMillisecond);
        co_await nap;
    }
    co_return Error(Code::Unavailable,
                    fmt::format("{} has not taken over all groups of {} yet; this continues, and `skua status -v` shows it",
                                other.name, row.name));
}
bool isOf(registry::ServerRole role, GroupId group) {
    switch (kindOf(group)) {
        case GroupKind::kRegistry: return role == registry::ServerRole::kRegistry;
        case GroupKind::kCoordinator: return role == registry::ServerRole::kCoordinator;
        case GroupKind::kShard: return role == registry::ServerRole::kShard;
    }
    return false;
}

// Its groups have all the members that they can have now.
bool groupsAreWhole(const registry::ClusterMap& map, const std::map<u32, registry::ServerHint>& hints,
                    const registry::ServerRow& row) {
    std::size_t there = 0;
    for (const auto& s : map.servers) {
        const auto hint = hints.find(s.id.value);
        there += s.role == row.role && s.replaced_by.value == 0 && (s.id == row.id || (hint != hints.end() && hint->second.up));
    }
    return std::ranges::all_of(map.groups, [&](const registry::GroupRow& g) {
        return !isOf(row.role, g.id) || (g.learners.empty() && g.members.size() >= std::min<std::size_t>(map.replicas, there));
    });
}

// A server that was made anew under its name takes its own place again.
Task<Result<>> waitRejoined(Client& client, Replace o, u64 old_store) {
    for (u64 i = 0; i < o.patience_s * 5; i++) {
        const Result<> fresh = co_await client.cluster.refresh(); // else the registry is choosing a leader, say
        const registry::ClusterMap& map = client.cluster.map();
        const auto row = serverNamed(map, o.name);
        if (fresh && row && row->store != old_store && !inAGroup(map, row->id, old_store) &&
            groupsAreWhole(map, client.cluster.serverHints(), *row))
            co_return Ok{};
        Sleep nap(client.clock, 200 * kMillisecond);
        co_await nap;
    }
    co_return Error(Code::Unavailable,
                    o.name + " has not copied all its groups yet; this continues, and `skua status -v` shows it");
}

// Whether the others have all of the group without it.
Result<> mayGoWithout(const registry::GroupRow& g, const registry::ServerRow& row,
                      const std::map<u32, registry::ServerHint>& hints) {
    const std::string name = groupName(g.id);
    if (g.members.size() < 2)
        return Error(Code::NotPermitted, fmt::format("{} has the only copy of {}, so its data is still needed", row.name, name));
    std::size_t there = 0;
    bool led = false;
    for (const raft::Member& m : g.members) {
        const auto hint = hints.find(m.server.value);
        if (m.server == row.id || hint == hints.end() || !hint->second.up || hint->second.silent_ms > kHeardMs) continue;
        there++;
        led = led || std::ranges::count(hint->second.leads, g.id) > 0;
    }
    if (led && there > g.members.size() / 2) return Ok{};
    return Error(
        Code::Unavailable,
        fmt::format("{0} has no majority without {1}, so the data of {1} may be needed. Start the other members, or start "
                    "{1} again; if they are lost for good, use `skua admin recover-group`",
                    name, row.name));
}

// The store that it has now, which can be done without.
Task<Result<u64>> storeOf(Client& client, std::string name) {
    constexpr int kLooks = 50; // 200 ms apart
    for (int i = 0;; i++) {
        CO_TRY_OK(co_await client.cluster.refresh());
        CO_TRY(const registry::ServerRow row, serverNamed(client.cluster.map(), name));
        if (row.role == registry::ServerRole::kBlocks || row.role == registry::ServerRole::kMount)
            co_return Error(Code::Invalid, fmt::format("{0} is not a metadata server, so its data cannot be copied from others; "
                                                       "`skua cluster start {0}` starts it with its data",
                                                       name));
        const auto& hints = client.cluster.serverHints();
        const auto own = hints.find(row.id.value);
        // Others that ended when it did are known to be gone only when it is.
        if (own == hints.end() || !own->second.up || own->second.silent_ms > 2 * kHeardMs) {
            Result<> may = Ok{};
            for (const auto& g : client.cluster.map().groups)
                for (const raft::Member& m : g.members)
                    if (m.server == row.id && may) may = mayGoWithout(g, row, hints);
            if (may) co_return row.store;
            if (may.error().code != Code::Unavailable || i > kLooks) co_return may.error(); // they may be choosing a leader
        } else if (i > kLooks) {
            co_return Error(Code::Busy, fmt::format("{} still runs at {}; stop it first", name, row.address.text));
        }
        Sleep nap(client.clock, 200 * kMillisecond);
        co_await nap;
    }
}

int replaceHere(client::Process& process, Replace o) {
    const std::string config = process.config().file();
    LocalCluster cluster(std::filesystem::path(config).parent_path().string());
    auto row = serverNamed(process.client().cluster.map(), o.name);
    if (!row) return fail(row.error());
    o.name = row->name; // it may have been said by its id
    auto command = cluster.commandOf(o.name);
    if (!command)
        return fail(o.name +
                    " is not a process of a local cluster on this machine; start another server of the same kind, and name it "
                    "with --with");
    if (cluster.running(o.name))
        return fail(
            fmt::format("{0} still runs; stop it with `skua cluster kill {0}`, or name another server with --with", o.name));
    if (auto may = cluster.mayStart({o.name, *command}); !may) return fail(may.error().detail); // nobody has the folder
    auto store = process.run(storeOf(process.client(), o.name));
    if (!store) return fail(store.error());
    auto aside = cluster.setAside({o.name, *command});
    if (!aside) return fail(aside.error().detail);
    if (auto ok = cluster.serve({o.name, *command}); !ok) return fail(ok.error().detail);
    if (auto done = process.run(waitRejoined(process.client(), o, *store)); !done) return fail(done.error());
    print(o.name + " has copied its groups" + (aside->empty() ? "" : "; its old data is in " + *aside) + "\n");
    return kFine;
}

// A running server of the same kind that shares no group with `leaving`. If enough servers stay, any of them will do,
// because the registry moves the shared groups to the others.
Result<std::string> successorOf(client::Cluster& cluster, const registry::ServerRow& leaving) {
    if (leaving.replaced_by.value != 0) return std::to_string(leaving.replaced_by.value); // the command was interrupted
    std::vector<std::string> staying;
    for (const registry::ServerRow& other : cluster.map().servers) {
        if (other.id == leaving.id || other.role != leaving.role || other.replaced_by.value != 0) continue;
        const auto hint = cluster.serverHints().find(other.id.value);
        if (hint == cluster.serverHints().end() || !hint->second.up) continue;
        if (!shareAGroup(cluster.map(), leaving.id, other.id)) return other.name;
        staying.push_back(other.name);
    }
    if (staying.size() >= std::max<std::size_t>(1, cluster.map().replicas)) return staying.front();
    return Error(
        Code::NotPermitted,
        fmt::format("no server can take over all groups of {}; start a new server of the same kind first", leaving.name));
}

int removeServer(client::Process& process, const std::string& text) {
    client::Cluster& cluster = process.client().cluster;
    const auto row = serverNamed(cluster.map(), text);
    if (!row) return fail(row.error());
    if (row->role == registry::ServerRole::kMount) return fail(fmt::format("{} is a mount; unmount it instead", row->name));
    int code = kFine;
    if (row->role != registry::ServerRole::kBlocks) {
        const auto successor = successorOf(cluster, *row);
        if (!successor) return fail(successor.error());
        const Replace replace{row->name, *successor};
        code = withClusterKey(process, [&](Client& client, net::Pool&) { return replaceServer(client, replace); });
    } else if (disksNamed(cluster.map(), row->name)) {
        code = removeDisks(process, row->name);
    }
    if (code == kFine)
        print(fmt::format("the cluster no longer needs {}; if it still runs, stop it and disable its service{}\n", row->name,
                          row->role == registry::ServerRole::kBlocks ? "" : " now, or it may get groups again"));
    return code;
}

} // namespace

Result<registry::ServerRow> serverNamed(const registry::ClusterMap& map, const std::string& text) {
    for (const auto& s : map.servers)
        if (s.name == text) return s;
    for (const auto& s : map.servers)
        if (std::to_string(s.id.value) == text) return s;
    return Error(Code::Invalid, "there is no server " + text + ": `skua admin servers` lists them");
}

void addAdmin(Commands& all) {
    {
        auto o = std::make_shared<Replace>();
        Flags& f =
            all.add("admin replace-server",
                    "Replaces a metadata server that lost its data. Without --with (local clusters only), starts it again "
                    "with an empty folder",
                    "skua admin replace-server shard-1", [&all, o] {
                        return withProcess(all.settings, [&](client::Process& process) {
                            if (o->with.empty()) return replaceHere(process, *o);
                            return withClusterKey(process, [&](Client& client, net::Pool&) { return replaceServer(client, *o); });
                        });
                    });
        f.positional("NAME", o->name, "Name or id of the server, as `skua admin servers` shows it");
        f.option("--with", o->with, "Name or id of the server that takes over its groups");
    }
    auto leaving = std::make_shared<std::string>();
    all.add("admin remove-server", "Retires a drained block server, or a metadata server whose groups another one can take over",
            "skua admin remove-server blocks-3",
            [&all, leaving] {
                return withProcess(all.settings, [&](client::Process& process) { return removeServer(process, *leaving); });
            })
        .positional("NAME", *leaving, "Name or id of the server, as `skua admin servers` shows it");
    all.add("admin fsck", "Checks all metadata while clients work", "skua admin fsck", [&all] {
        Fsck found;
        const int code = withClient(all.settings, [&](Client& client) { return fsck(client, found); });
        if (code != kFine) return code;
        for (const auto& what : found.unjudged) print("not judged: " + what + "\n");
        for (const auto& problem : found.problems) print(problem + "\n");
        print(found.endangered.text());
        const bool fine = found.problems.empty() && found.endangered.unreadable == 0;
        if (fine) print(found.endangered.contents == 0 ? "no problems found\n" : "no problems found in the metadata\n");
        return fine ? kFine : kFailed;
    });
    auto json = std::make_shared<bool>(false);
    Flags& list = all.add("admin servers", "Lists the servers and their disks", "skua admin servers", [&all, json] {
        return withProcess(all.settings, [&](client::Process& process) { return servers(process, *json); });
    });
    list.flag("--json", *json, "Print JSON");
    addAdminBackup(all);
    addAdminDisks(all);
    addAdminDrain(all);
    addAdminLeaders(all);
    addAdminRebuild(all);
    addAdminRecover(all);
    addAdminRestore(all);
    addAdminScrub(all);
    addAdminUpgrade(all);
}

} // namespace skua::cli
