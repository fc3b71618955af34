// admin rebuild-registry: a registry that is lost completely is made anew, from the cluster map that a metadata server has kept
// (raft/process/map_file.h).
//
//   no registry server answers ─► the newest map on this machine ─► old folders aside ─► REBUILD in an empty one ─► it starts
//
// The other registry servers begin with empty folders, and join it.
#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include "client/admin/recovery.h"
#include "client/cli/all.h"
#include "client/cli/cluster/local_cluster.h"
#include "client/cli/setup/plan.h"
#include "client/cli/setup/services.h"
#include "core/data/summed_file.h"

namespace skua::cli {

namespace fs = std::filesystem;

namespace {

constexpr const char* kServerEnv = "/etc/skua/server.env";

struct Kept {
    std::string file;
    registry::KnownCluster known;
};

Result<Kept> readMap(const std::string& file, ClusterId cluster) {
    Kept kept{file, {}};
    TRY(const std::string bytes, readSummed(file, registry::kMapFile));
    if (!wire::decode(bytes, kept.known)) return Error(Code::Corrupt, fmt::format("{} is of a later release", file));
    if (kept.known.map.cluster != cluster) return Error(Code::Invalid, fmt::format("{} is of another cluster", file));
    return kept;
}

// The newest one that a server beside the registry has kept.
Result<Kept> newestMap(const std::string& folder, ClusterId cluster) {
    std::optional<Kept> newest;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(folder, ec)) {
        auto one = readMap(entry.path().string() + "/map", cluster);
        if (one && (!newest || newest->known.map.version < one->known.map.version)) newest = std::move(*one);
    }
    if (newest) return *newest;
    return Error(
        Code::NotFound,
        fmt::format("no server in {} has kept a cluster map. Copy the file `map` from the folder of a coordinator or shard "
                    "server on another machine, and name it with --map",
                    folder));
}

// One that has the data must go on, and one that was made anew by mistake must not run beside the rebuilt one.
Result<> noneAnswers(const Config& config, const net::Keys& keys) {
    TRY(const auto addresses, config.registry());
    auto ring = Ring::makeOrExit();
    net::Pool pool(*ring, net::Credentials::server(keys, "skua admin"));
    Result<> none = Ok{};
    for (const std::string& address : addresses) {
        const auto status = runBlocking(*ring, hostStatusOf(pool, net::Address{address}));
        if (!status || !status->name.starts_with("registry")) continue;
        none =
            Error(Code::Exists,
                  fmt::format("{} still runs at {}. If it has its data, use `skua admin recover-group registry --keep {}`, which "
                              "loses less. Otherwise stop it, and run this again",
                              status->name, address, status->name));
        break;
    }
    (void)runBlocking(*ring, pool.stop());
    return none;
}

// A registry that only does not run has its own map; one that was made by mistake has none.
Result<> noneHasData(const std::vector<std::string>& folders, ClusterId cluster) {
    for (const std::string& folder : folders)
        if (fs::exists(folder + "/log") && readMap(folder + "/map", cluster))
            return Error(Code::Exists,
                         fmt::format("{} has the data of a registry, so start that server. To rebuild the registry without "
                                     "this data, use --discard-data",
                                     folder));
    return Ok{};
}

Result<> putMap(const std::string& folder, const Kept& kept) {
    TRY_OK(durable::makeFolders(folder));
    return writeSummed(folder + "/REBUILD", registry::kMapFile, wire::encode(kept.known));
}

void report(const Kept& kept, const std::vector<std::string>& aside) {
    const registry::ClusterMap& map = kept.known.map;
    print(fmt::format("the registry is rebuilt from {}: {} servers, {} disks, {} groups\n", kept.file, map.servers.size(),
                      map.disks.size(), map.groups.size()));
    for (const std::string& folder : aside) print(fmt::format("old data is in {}\n", folder));
}

// --- a local cluster ------------------------------------------------------------------------------------------------

int rebuildHere(LocalCluster& cluster, const std::vector<std::string>& registries, const Kept& kept) {
    std::vector<std::string> aside;
    for (const std::string& name : registries) {
        const auto command = cluster.commandOf(name);
        if (!command) return fail(command.error());
        const auto moved = cluster.setAside({name, *command});
        if (!moved) return fail(moved.error());
        if (!moved->empty()) aside.push_back(*moved);
    }
    if (auto put = putMap(cluster.path(registries.front()), kept); !put) return fail(put.error());
    for (const std::string& name : registries)
        if (auto started = cluster.serve({name, *cluster.commandOf(name)}); !started) return fail(started.error());
    report(kept, aside);
    print("next: skua cluster up\n");
    return kFine;
}

// --- a machine that `skua setup` has prepared ------------------------------------------------------------------------

Result<> giveToServers(const std::string& folder) {
    const auto user = serviceUser();
    if (!user) return Ok{};
    for (const std::string& path : {folder, folder + "/REBUILD"})
        if (::chown(path.c_str(), user->uid, user->gid) != 0)
            return Error(fromErrno(errno), fmt::format("{} cannot be given to the user of the servers", path));
    return Ok{};
}

int rebuildOnMachine(const ServerEnv& env, const std::string& folder, const Kept& kept) {
    std::error_code ec;
    std::vector<std::string> aside;
    if (fs::exists(folder, ec)) {
        std::string to = folder + ".lost";
        for (int i = 2; fs::exists(to, ec); i++) to = fmt::format("{}.lost-{}", folder, i);
        if (auto moved = durable::rename(folder, to); !moved) return fail(moved.error());
        aside.push_back(to);
    }
    if (auto put = putMap(folder, kept); !put) return fail(put.error());
    if (auto given = giveToServers(folder); !given) return fail(given.error());
    report(kept, aside);
    if (!systemdRuns()) {
        print("next: start the registry server on this machine\n");
    } else {
        if (auto started = startUnits({Service::kRegistry}, {Service::kRegistry}); !started) return fail(started.error());
        if (auto listens = waitListening(env, {Service::kRegistry}, 20'000); !listens) return fail(listens.error());
    }
    print(fmt::format(
        "next, on each other machine that ran a registry server: move {} away, and run `systemctl restart skua-registry`\n",
        folder));
    return kFine;
}

int rebuild(const Settings& settings, const std::string& file, bool discard) {
    const auto config = Config::find(settings.config);
    if (!config) return fail(config.error());
    const auto keys = net::Keys::load(config->path("cluster_key"));
    if (!keys) return fail("this needs the cluster's key: " + told(keys.error()));
    if (auto same = config->checkCluster("cluster_key", keys->cluster()); !same) return fail(same.error().detail);
    LocalCluster cluster(fs::path(config->file()).parent_path().string());
    std::vector<std::string> registries = cluster.names();
    std::erase_if(registries, [](const std::string& name) { return !name.starts_with("registry-"); });
    const ServerEnv env = ServerEnv::parse(readWhole(kServerEnv));
    const std::string folder = env.get(Service::kRegistry, "--dir");
    const bool machine = registries.empty() && config->file() == kSetupConfig && !folder.empty();
    if (registries.empty() && !machine)
        return fail(
            "this command works only where `skua setup` or `skua cluster up` made a registry server. Elsewhere, copy `map` from "
            "a metadata server's folder to an empty folder as REBUILD, and start skua-registry there");
    if (auto none = noneAnswers(*config, *keys); !none) return fail(none.error());
    std::vector<std::string> folders{folder};
    if (!machine) folders.clear();
    for (const std::string& name : registries) folders.push_back(cluster.path(name));
    if (const auto none = noneHasData(folders, keys->cluster()); !none && !discard) return fail(none.error());
    const std::string beside = machine ? fs::path(folder).parent_path().string() : cluster.dir();
    const auto kept = file.empty() ? newestMap(beside, keys->cluster()) : readMap(file, keys->cluster());
    if (!kept) return fail(kept.error());
    return machine ? rebuildOnMachine(env, folder, *kept) : rebuildHere(cluster, registries, *kept);
}

} // namespace

void addAdminRebuild(Commands& all) {
    auto file = std::make_shared<std::string>();
    auto discard = std::make_shared<bool>(false);
    Flags& f = all.add("admin rebuild-registry",
                       "Makes the registry anew if all its copies are lost, from the cluster map that another server has kept",
                       "skua admin rebuild-registry", [&all, file, discard] { return rebuild(all.settings, *file, *discard); });
    f.option("--map", *file, "The file `map` from the folder of a metadata server (default: the newest one on this machine)");
    f.flag("--discard-data", *discard, "Also if a registry server on this machine still has its data, which is then not used");
    f.note("Stop all registry servers first. If one of them still has its data, `skua admin recover-group registry` loses less.");
}

} // namespace skua::cli
