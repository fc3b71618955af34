#include "client/cli/mount_path.h"

#include <fmt/format.h>
#include <filesystem>
#include <fstream>
#include "client/mounts/mount_table.h"

namespace skua::cli {

namespace {

using client::MountLine;

bool isWithin(const std::string& path, const std::string& dir) {
    return dir == "/" || path == dir || path.starts_with(dir + "/");
}

// From the arguments of the mount's driver: `--config FILE ... POINT`, or `FILE POINT` as mount(8) passes them.
std::string configOfDriver(const std::string& point) {
    std::error_code ec;
    for (const auto& process : std::filesystem::directory_iterator("/proc", ec)) {
        std::ifstream line(process.path() / "cmdline");
        std::vector<std::string> words;
        for (std::string word; std::getline(line, word, '\0');) words.push_back(word);
        if (words.empty() || !(words[0].ends_with("skua-fuse") || words[0].ends_with("mount.fuse.skua"))) continue;
        const auto place = std::find(words.begin() + 1, words.end(), point), flag = std::ranges::find(words, "--config");
        if (place == words.end()) continue;
        const std::string config = flag != words.end() && flag + 1 != words.end() ? flag[1] : words[1];
        if (config.starts_with('/') && config != point) return config;
    }
    return "";
}

// A bind mount has the device of the mount that the driver made.
std::string configOfMount(const std::vector<MountLine>& table, const MountLine& mount) {
    if (mount.source.starts_with('/')) return mount.source;
    for (const MountLine& line : table)
        if (line.device == mount.device)
            if (std::string config = configOfDriver(line.point); !config.empty()) return config;
    return "";
}

// Symbolic links are followed, except in the last name.
std::string realLocalPath(const std::string& text) {
    std::error_code ec;
    const std::filesystem::path path = std::filesystem::absolute(text, ec);
    const bool named = path.has_filename() && path.filename() != "." && path.filename() != "..";
    std::filesystem::path real = std::filesystem::weakly_canonical(named ? path.parent_path() : path, ec);
    if (ec) return path.lexically_normal();
    return named ? real / path.filename() : real;
}

// Keys with different limits may call different directories "/". 0: the key has none, or cannot be read.
u64 limitsOfKey(const std::string& file) {
    const auto key = net::Credentials::loadClient(file);
    return key ? key->limits : 0;
}

// Whatever the environment of this command says.
std::string keyFileIn(const Config& config) {
    if (!config.stored("name").empty()) return config.file();
    return std::filesystem::path(config.file()).parent_path() / config.stored("key");
}

} // namespace

Result<ClusterPath> clusterPath(const std::string& text) {
    if (!isRemote(text) && !text.empty()) {
        const std::string local = realLocalPath(text);
        const std::vector<MountLine> table = client::mountTable();
        const MountLine* mount = nullptr;
        for (const MountLine& line : table)
            if (isWithin(local, line.point) && (!mount || line.point.size() >= mount->point.size())) mount = &line;
        if (mount && mount->type == client::kMountType) {
            const std::string below = local.substr(std::min(local.size(), mount->point.size() + (mount->point != "/")));
            return ClusterPath{client::joinPath(mount->root, below), configOfMount(table, *mount), mount->point};
        }
    }
    TRY(std::string path, remotePath(text));
    return ClusterPath{std::move(path), "", ""};
}

Result<> useClusterOf(const ClusterPath& path, Settings& settings) {
    if (path.point.empty()) return Ok{};
    const auto theirs = path.config.empty() ? Result<Config>(Code::NotFound) : Config::load(path.config);
    if (!theirs && !settings.config.empty()) return Ok{};
    if (!theirs)
        return Error(Code::NotFound, fmt::format("the configuration of the mount {} {}; name one with --config FILE", path.point,
                                                 path.config.empty() ? "is unknown" : "cannot be read (" + path.config + ")"));
    // The user's own configuration comes first, because the mount's key may be readable only by root.
    const auto own = Config::find(settings.config);
    const std::string cluster = theirs->stored("cluster");
    const bool same = own && (own->file() == path.config || (!cluster.empty() && own->stored("cluster") == cluster)) &&
                      limitsOfKey(own->path("key")) == limitsOfKey(keyFileIn(*theirs));
    if (!own && !settings.config.empty()) return own.error();
    if (!same && !settings.config.empty())
        return Error(Code::Invalid,
                     fmt::format("{} is a mount of another cluster than {}, or of a key with other limits; leave out --config",
                                 path.point, settings.config));
    if (!same) settings.config = path.config;
    if (!same || own->get("registry") != own->stored("registry"))
        for (const char* variable : {"SKUA_REGISTRY", "SKUA_KEY", "SKUA_CLUSTER", "SKUA_CLUSTER_KEY"}) ::unsetenv(variable);
    return Ok{};
}

std::string mountPointAdvice(const std::string& missing) {
    if (!missing.starts_with('/') || missing == "/") return "";
    for (const MountLine& line : client::mountTable())
        if (line.type == client::kMountType && isWithin(line.point, missing))
            return fmt::format("; for a file on the mount {}, write its path without the mount point", line.point);
    return "";
}

} // namespace skua::cli
