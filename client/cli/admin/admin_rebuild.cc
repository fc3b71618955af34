// admin rebuild-registry: a registry that is lost completely is made anew, from the cluster map that a metadata server has kept
// (raft/process/map_file.h).
//
//   no registry server answers ─► the newest map on this machine ─► old folders aside ─► REBUILD in an empty one ─► it starts
//
// The other registry servers begin with empty folders, and join it.
#include <fmt/format.h>
#include <filesystem>
#include "client/admin/keys.h"
#include "client/admin/recovery/rebuild.h"
#include "client/cli/admin/admin.h"
#include "client/host/files.h"
#include "client/local/local_cluster.h"
#include "client/setup/plan.h"
#include "client/setup/services.h"
#include "core/base/durable.h"

namespace skua::cli {

namespace fs = std::filesystem;

namespace {

void report(const admin::KeptMap& kept, const std::vector<std::string>& aside) {
    const registry::ClusterMap& map = kept.known.map;
    print(fmt::format("the registry is rebuilt from {}: {} servers, {} disks, {} groups\n", kept.file, map.servers.size(),
                      map.disks.size(), map.groups.size()));
    for (const std::string& folder : aside) print(fmt::format("old data is in {}\n", folder));
    print(admin::noteOnSuspension(kept.known.keys));
}

// --- a local cluster ------------------------------------------------------------------------------------------------

Result<int> rebuildHere(const local::LocalCluster& cluster, const std::vector<std::string>& registries,
                        const admin::KeptMap& kept) {
    std::vector<std::string> aside;
    for (const std::string& name : registries) {
        TRY(const auto command, cluster.commandOf(name));
        TRY(const std::string moved, cluster.setAside({name, command}));
        if (!moved.empty()) aside.push_back(moved);
    }
    TRY_OK(admin::putMap(cluster.path(registries.front()), kept));
    for (const std::string& name : registries) TRY_OK(cluster.serve({name, *cluster.commandOf(name)}));
    report(kept, aside);
    print("next: skua cluster up\n");
    return kFine;
}

// --- a machine that `skua setup` has prepared ------------------------------------------------------------------------

Result<int> rebuildOnMachine(const setup::ServerEnv& env, const std::string& folder, const admin::KeptMap& kept) {
    std::error_code ec;
    std::vector<std::string> aside;
    if (fs::exists(folder, ec)) {
        const std::string to = host::unusedPath(folder + ".lost");
        TRY_OK(durable::rename(folder, to));
        aside.push_back(to);
    }
    TRY_OK(admin::putMap(folder, kept));
    TRY_OK(setup::giveToServers(folder, true));
    report(kept, aside);
    if (!setup::systemdRuns()) {
        print("next: start the registry server on this machine\n");
    } else {
        TRY_OK(setup::startUnits({setup::Service::kRegistry}, {setup::Service::kRegistry}));
        TRY_OK(setup::waitListening(env, {setup::Service::kRegistry}));
    }
    print(fmt::format(
        "next, on each other machine that ran a registry server: move {} away, and run `systemctl restart skua-registry`\n",
        folder));
    return kFine;
}

Result<int> rebuild(const Settings& settings, const std::string& file, bool discard) {
    TRY(const Config config, Config::find(settings.config));
    const auto keys = net::Keys::load(config.path("cluster_key"));
    if (!keys) return fail("this needs the cluster's key: " + told(keys.error()));
    if (auto same = config.checkCluster("cluster_key", keys->cluster()); !same) return fail(same.error().detail);
    const auto cluster = local::LocalCluster::of(config.file());
    std::vector<std::string> registries = cluster.names();
    std::erase_if(registries, [](const std::string& name) { return !name.starts_with("registry-"); });
    const setup::ServerEnv env = setup::ServerEnv::parse(host::readWhole(setup::kSetupEnv));
    const std::string folder = env.get(setup::Service::kRegistry, "--dir");
    const bool machine = registries.empty() && config.file() == setup::kSetupConfig && !folder.empty();
    if (registries.empty() && !machine)
        return fail(
            "this command works only where `skua setup` or `skua cluster up` made a registry server. Elsewhere, copy `map` from "
            "a metadata server's folder to an empty folder as REBUILD, and start skua-registry there");
    TRY(const auto addresses, config.registry());
    const auto ring = Ring::makeOrExit();
    admin::Connections servers(*ring, net::Credentials::server(*keys, admin::kAdministrator));
    TRY_OK(runBlocking(*ring, admin::checkNoRegistryRuns(servers.pool(), addresses)));
    if (!discard) {
        if (machine) TRY_OK(admin::checkNoRegistryData(folder, keys->cluster()));
        for (const std::string& name : registries) TRY_OK(admin::checkNoRegistryData(cluster.path(name), keys->cluster()));
    }
    const std::string beside = machine ? fs::path(folder).parent_path().string() : cluster.dir();
    TRY(const auto kept, file.empty() ? admin::newestMap(beside, keys->cluster()) : admin::readMap(file, keys->cluster()));
    return machine ? rebuildOnMachine(env, folder, kept) : rebuildHere(cluster, registries, kept);
}

} // namespace

void addAdminRebuild(Commands& all) {
    auto file = std::make_shared<std::string>();
    auto discard = std::make_shared<bool>(false);
    Flags& f = all.add("admin rebuild-registry",
                       "Makes the registry anew if all its copies are lost, from the cluster map that another server has kept",
                       "skua admin rebuild-registry",
                       [&all, file, discard] { return exitCode(rebuild(all.settings, *file, *discard)); });
    f.option("--map", *file, "The file `map` from the folder of a metadata server (default: the newest one on this machine)");
    f.flag("--discard-data", *discard, "Also if a registry server on this machine still has its data, which is then not used");
    f.note("Stop all registry servers first. If one of them still has its data, `skua admin recover-group registry` loses less.");
}

} // namespace skua::cli
