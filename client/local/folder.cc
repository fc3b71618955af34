#include "client/local/folder.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include "client/host/files.h"
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/base/random.h"
#include "core/base/text.h"
#include "core/base/values.h"
#include "core/net/security/keys.h"

namespace skua::local {

namespace fs = std::filesystem;

namespace {

constexpr const char* kNobody = "127.0.0.1:1"; // the registry's address until it has one
constexpr const char* kServers[] = {"registry-", "cdc-", "shard-", "blocks-"};

u64 inodeOf(const std::string& path) {
    struct stat st;
    return ::stat(path.c_str(), &st) == 0 ? st.st_ino : 0;
}

// Number N of "blocks-N"; none for "blocks-3.lost" and everything else.
std::optional<u64> numberIn(const std::string& name, const std::string& kind) {
    if (!name.starts_with(kind) || name.size() > kind.size() + 4) return std::nullopt;
    return fromDigits(name.substr(kind.size()));
}

// So many servers of a kind were made here: by their folders, or by their commands where their data is elsewhere.
u64 countOf(const LocalCluster& cluster, const std::string& kind) {
    u64 count = 0;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(cluster.dir(), ec))
        if (const auto n = numberIn(entry.path().filename(), kind)) count = std::max(count, *n + 1);
    for (const std::string& name : cluster.names())
        if (const auto n = numberIn(name, kind)) count = std::max(count, *n + 1);
    return count;
}

// --- where it is ----------------------------------------------------------------------------------------------

struct Place {
    std::string path;
    u64 inode = 0; // 0: not known
};

Result<> writePlace(const LocalCluster& cluster) {
    return durable::writeFile(cluster.path("run/PLACE"), fmt::format("{}\n{}\n", cluster.dir(), inodeOf(cluster.dir())));
}

// Where its processes last started. Without a PLACE, as earlier releases left it, the commands name the configuration.
std::optional<Place> placeBefore(const LocalCluster& cluster) {
    const std::string text = host::readWhole(cluster.path("run/PLACE"));
    if (const auto end = text.find('\n'); end != text.npos && text[0] == '/')
        return Place{text.substr(0, end), std::strtoull(text.c_str() + end + 1, nullptr, 10)};
    for (const std::string& name : cluster.names()) {
        const std::string config = cluster.optionOf(name, "--config");
        if (config.ends_with("/skua.conf") && !isMount(name)) return Place{fs::path(config).parent_path(), 0};
    }
    return std::nullopt;
}

bool moved(const LocalCluster& cluster, const std::optional<Place>& before) {
    return before && (before->path != cluster.dir() || (before->inode != 0 && before->inode != inodeOf(cluster.dir())));
}

std::string clusterIn(const std::string& folder) {
    const auto config = Config::load(folder + "/skua.conf");
    if (config && !config->stored("cluster").empty()) return config->stored("cluster");
    const auto key = Config::load(folder + "/cluster.key");
    return key ? key->stored("cluster") : std::string();
}

bool originalIsThere(const LocalCluster& cluster, const Place& before) {
    std::error_code ec; // inode numbers alone say nothing: a snapshot has those of its original
    if (before.path == cluster.dir() || fs::equivalent(before.path, cluster.dir(), ec)) return false;
    const std::string id = clusterIn(before.path);
    return !id.empty() && id == clusterIn(cluster.dir());
}

// What was below the old folder is below the new one.
std::string movedPath(const std::string& word, const std::string& from, const std::string& to) {
    const auto at = word.find(from + "/");
    const bool path = at == 0 || (at != word.npos && word[at - 1] == '=');
    return path ? word.substr(0, at) + to + word.substr(at + from.size()) : word;
}

// A process holds the lock on its data: that tells whether it is of this folder or of one that it was copied from.
bool holdsOurs(const std::vector<std::string>& command) {
    const std::string data = valueAfter(command, "--dir");
    return !data.empty() && holderOf(splitList(data).front()) != 0;
}

// The same id, since it is written into all data; another secret, so that neither side takes the other's word.
Result<> takeOwnKey(const LocalCluster& cluster) {
    const std::string key = cluster.path("cluster.key"), own = cluster.path("local.key");
    TRY(const Config config, Config::load(cluster.configPath()));
    TRY(const net::Keys old, net::Keys::load(config.path("cluster_key")));
    const auto old_client = net::Credentials::loadClient(config.path("key"));
    for (const std::string& one : {key, own})
        if (::access(one.c_str(), F_OK) == 0) TRY_OK(durable::rename(one, host::unusedPath(one + ".original")));
    // The copy's registry has the original's list of keys, so the generation and the client's name and version stay.
    const u16 generation = old.file().generations.back().number();
    const net::Keys fresh(old.cluster(),
                          {{net::Keys::randomGeneration(old.cluster(), generation)}, old.file().tls, old.file().secure});
    TRY_OK(fresh.save(key));
    const bool named = old_client && net::isNamed(old_client->version);
    net::Credentials client =
        net::Credentials::client(fresh, named ? old_client->name : "local", named ? old_client->version : 1);
    client.demands_tls |= old_client && old_client->demands_tls;
    TRY_OK(client.saveClient(own));
    TRY_OK(cluster.configure("cluster_key", "cluster.key"));
    return cluster.configure("key", "local.key");
}

// The commands of all processes, with the paths of the new place. `disks` is as for moveIn().
Result<std::vector<LocalProcess>> movedCommands(const LocalCluster& cluster, const std::string& from, bool copy,
                                                const std::vector<std::string>& disks) {
    std::vector<LocalProcess> changes;
    for (const std::string& name : cluster.names()) {
        auto command = cluster.commandOf(name);
        if (!command) continue; // empty: `up` makes it anew
        for (std::string& word : *command) word = movedPath(word, from, cluster.dir());
        const std::string data = valueAfter(*command, "--dir");
        if (copy && !data.empty() && !data.starts_with(cluster.dir() + "/")) {
            const auto number = numberIn(name, "blocks-");
            if (!number || *number >= disks.size())
                return Error(Code::Invalid, fmt::format("{} is a copy of {}, which still uses the disk {} of {}; copy that "
                                                        "folder too, and name the copy with --disk",
                                                        cluster.dir(), from, data, name));
            *std::find(command->begin(), command->end(), data) = disks[*number];
        }
        changes.push_back({name, std::move(*command)});
    }
    return changes;
}

} // namespace

std::string clusterDir(const std::string& given) {
    if (!given.empty()) return given;
    if (const char* config = std::getenv("SKUA_CONFIG"); config && *config) {
        const auto dir = std::filesystem::path(config).parent_path();
        if (std::filesystem::exists(dir / "run")) return dir.string();
    }
    return defaultClusterFolder();
}

Result<LocalCluster> existingCluster(const std::string& dir) {
    std::error_code ec;
    const auto at = std::filesystem::canonical(dir, ec);
    LocalCluster cluster(ec ? dir : at.string());
    if (!cluster.exists())
        return Error(Code::NotFound, fmt::format("there is no cluster in {0}; `skua cluster up --dir {0}` makes one", dir));
    if (access(cluster.path("run").c_str(), R_OK | W_OK | X_OK) != 0)
        return Error(Code::Denied, cluster.dir() + " belongs to another user; only that user and root can manage the cluster");
    if (const auto before = placeBefore(cluster); moved(cluster, before) && originalIsThere(cluster, *before))
        return Error(
            Code::NotFound,
            fmt::format("{} is a copy of another cluster, and has not been started yet; `skua cluster up --dir {}` starts it",
                        cluster.dir(), dir));
    TRY_OK(moveIn(cluster, {}));
    return cluster;
}

Result<> moveIn(const LocalCluster& cluster, const std::vector<std::string>& disks) {
    const auto before = placeBefore(cluster);
    if (!moved(cluster, before)) return before && before->inode != 0 ? Result<>(Ok{}) : writePlace(cluster);
    const bool copy = originalIsThere(cluster, *before);
    TRY(const std::vector<LocalProcess> changes, movedCommands(cluster, before->path, copy, disks));
    for (const LocalProcess& c : changes) {
        const auto pid = cluster.pidOf(c.name);
        if (!pid || isMount(c.name) || (c.name == kGateway && !copy) || holdsOurs(c.command)) continue;
        if (!copy)
            return Error(
                Code::Busy,
                fmt::format("{0} still runs as process {1}, but its folder was removed or replaced; end it first: kill {1}",
                            c.name, *pid));
        cluster.forget(c.name);
    }
    for (const char* key : {"key", "cluster_key"}) {
        const auto config = Config::load(cluster.configPath());
        const std::string path = config ? config->stored(key) : std::string(), now = movedPath(path, before->path, cluster.dir());
        if (now != path) TRY_OK(cluster.configure(key, now));
    }
    if (copy) {
        for (const LocalProcess& c : changes) {
            if (isMount(c.name)) cluster.remove(c.name);
            ::unlink(cluster.addressPath(c.name).c_str());
        }
        TRY_OK(cluster.configure("registry", kNobody));
        TRY_OK(takeOwnKey(cluster));
    }
    for (const LocalProcess& c : changes)
        if (!copy || !isMount(c.name)) TRY_OK(cluster.rememberCommand(c));
    return writePlace(cluster);
}

// --- what it must have ------------------------------------------------------------------------------------------

namespace {

// Nothing but blanks and zeros: what a power cut leaves of a file that was not synced.
bool emptyFile(const std::string& path) {
    const std::string text = host::readWhole(path);
    return std::ranges::all_of(text, [](char c) { return c == '\0' || std::isspace(static_cast<unsigned char>(c)); });
}

Result<net::Keys> keysOf(const std::string& path, bool has_data, const std::string& dir) {
    if (!emptyFile(path)) return net::Keys::load(path);
    if (has_data)
        return Error(
            Code::NotFound,
            fmt::format("{} is missing or empty, and the data in {} cannot be read without it; put a copy of the key there. "
                        "Nothing was changed",
                        path, dir));
    u64 id = 0;
    while (id == 0) id = randomFromKernel();
    const net::Keys keys = net::Keys::random(ClusterId{id});
    TRY_OK(durable::remove(path)); // an empty one
    TRY_OK(keys.save(path));
    return keys;
}

// The value of an option that the cluster was made with; 0 if the registry's first command no longer says it.
u64 madeWith(const LocalCluster& cluster, const char* flag) {
    const auto count = parseCount(cluster.optionOf("registry-0", flag));
    return count ? *count : 0;
}

// With those that were added later, and those that were removed: their numbers are not used again.
u64 disksOf(const LocalCluster& cluster) {
    u64 disks = std::max(madeWith(cluster, "--domains"), countOf(cluster, "blocks-"));
    while (cluster.retired(fmt::format("blocks-{}", disks))) disks++;
    return disks;
}

// What it was made with: the registry's first command says it; else the folders, and later the map (shards).
Counts countsIn(const LocalCluster& cluster) {
    const u64 replicas = madeWith(cluster, "--replicas");
    return {disksOf(cluster), madeWith(cluster, "--shards"), replicas ? replicas : countOf(cluster, "registry-")};
}

Error editedCount(const Config& config, const char* key, u64 right, const char* advice) {
    return wholeError(Code::Invalid, fmt::format("{0} says `{1} = {2}`, but this cluster has {3}; write `{1} = {3}` again. {4}",
                                                 config.file(), key, config.stored(key), right, advice));
}

} // namespace

Result<> checkCounts(const LocalCluster& cluster, const Config& config) {
    TRY(const u64 disks, config.count("disks"));
    TRY(const u64 shards, config.count("shards"));
    TRY(const u64 replicas, config.count("replicas"));
    // An interrupted `add-disk` leaves a disk that is not counted yet, and whose server has never run.
    const u64 made_disks = madeWith(cluster, "--domains"), most_disks = disksOf(cluster);
    u64 least_disks = made_disks;
    for (const std::string& name : cluster.names())
        if (const auto n = numberIn(name, "blocks-"); n && !cluster.address(name).empty())
            least_disks = std::max(least_disks, *n + 1);
    if (!config.stored("disks").empty() && (disks < least_disks || (made_disks != 0 && disks > most_disks)))
        return editedCount(config, "disks", most_disks,
                           "`skua cluster add-disk` adds a disk, and `skua admin drain` empties one");
    const char* fixed = "The number is fixed when a cluster is made";
    const u64 made_shards = madeWith(cluster, "--shards"), made_replicas = madeWith(cluster, "--replicas");
    if (!config.stored("shards").empty() && made_shards != 0 && shards != made_shards)
        return editedCount(config, "shards", made_shards, fixed);
    // Earlier releases made more servers when the number was raised. These may have data by now.
    const u64 servers = std::min({countOf(cluster, "registry-"), countOf(cluster, "cdc-"), countOf(cluster, "shard-")});
    const u64 has_replicas = std::max(made_replicas, servers);
    if (!config.stored("replicas").empty() && made_replicas != 0 && (replicas < made_replicas || replicas > has_replicas))
        return editedCount(config, "replicas", has_replicas, fixed);
    return Ok{};
}

Result<> makeWhole(const LocalCluster& cluster, const Counts& counts) {
    Config config;
    if (!emptyFile(cluster.configPath())) { TRY(config, Config::loadSettings(cluster.configPath())); }
    TRY_OK(checkCounts(cluster, config));
    bool has_data = false;
    for (const char* kind : kServers) {
        const u64 count = countOf(cluster, kind);
        has_data = has_data || count > 0;
        for (u64 i = 0; i < count; i++) durable::makePrivate(cluster.path(kind + std::to_string(i)));
    }
    const auto placed = [&](const char* key, const char* usual) {
        const std::string path = config.path(key);
        return path.empty() ? cluster.path(usual) : path;
    };
    TRY(const net::Keys keys, keysOf(placed("cluster_key", "cluster.key"), has_data, cluster.dir()));
    TRY_OK(config.checkCluster("cluster_key", keys.cluster()));
    const std::string own = placed("key", "local.key");
    if (emptyFile(own)) { // follows from the other
        TRY_OK(durable::remove(own));
        TRY_OK(net::Credentials::client(keys, "local").saveClient(own));
    }

    const std::string registry = cluster.registryAddresses();
    const Counts has = has_data ? countsIn(cluster) : counts;
    const std::pair<const char*, std::string> wanted[] = {{"cluster", toHex(keys.cluster().value)},
                                                          {"registry", registry.empty() ? kNobody : registry},
                                                          {"key", "local.key"},
                                                          {"cluster_key", "cluster.key"},
                                                          {"disks", std::to_string(has.disks)},
                                                          {"shards", std::to_string(has.shards)},
                                                          {"replicas", std::to_string(has.replicas)}};
    bool changed = false;
    for (const auto& [key, value] : wanted) {
        if (!config.stored(key).empty() || value == "0") continue;
        config.set(key, value);
        changed = true;
    }
    return changed ? cluster.writeConfig(config) : Result<>(Ok{});
}

} // namespace skua::local
