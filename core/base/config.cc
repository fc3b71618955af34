#include "core/base/config.h"

#include <fmt/format.h>
#include <pwd.h>
#include <unistd.h>
#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <mutex>
#include <set>
#include <sstream>
#include "core/base/spelling.h"
#include "core/base/text.h"
#include "core/base/text_file.h"
#include "core/base/values.h"

namespace skua {

namespace {

constexpr std::size_t kMaxFile = 1u << 20, kMostWarnings = 10, kLongestKeyShown = 60;

std::string variableOf(const std::string& key) { return "SKUA_" + uppered(key); }

// '#' starts a comment at the beginning of a line or after a space: paths may have one, and what is in quotes.
std::string_view withoutComment(std::string_view line) {
    for (std::size_t at = line.find('#'); at != line.npos; at = line.find('#', at + 1)) {
        if (at != 0 && !std::isspace(static_cast<unsigned char>(line[at - 1]))) continue;
        const auto equals = line.find('=');
        if (equals < at && quoted(trimmed(line.substr(equals + 1)))) return line;
        return line.substr(0, at);
    }
    return line;
}

std::vector<std::string> settingNames() {
    return {"cluster", "registry", "key", "cluster_key", "reservation", "disks", "shards", "replicas", "block_cache", "loops"};
}

} // namespace

Result<Config> Config::parse(std::string_view text, const std::string& name) {
    Config c;
    c.file_ = name;
    if (text.size() > kMaxFile) return Error(Code::TooLarge, name + ": this is not a configuration file");
    const auto plain = plainText(text);
    if (!plain) return Error(Code::Invalid, name + ": this is not a configuration file, " + plain.error().detail);
    std::size_t line = 0;
    for (std::string_view one : splitAt(*plain, '\n')) {
        line++;
        one = trimmed(withoutComment(one));
        if (one.empty()) continue;
        const auto equals = one.find('=');
        const auto key = trimmed(one.substr(0, equals));
        if (equals == one.npos || key.empty())
            return Error(Code::Invalid, name + " line " + std::to_string(line) + ": expected `key = value`");
        if (!c.values_.emplace(lowered(key), unquoted(trimmed(one.substr(equals + 1)))).second)
            return Error(Code::Invalid, name + " line " + std::to_string(line) + ": " + std::string(key) + " is given twice");
        c.lines_[lowered(key)] = line;
    }
    return c;
}

Result<Config> Config::load(const std::string& path) {
    std::ifstream in(path, std::ios::binary);
    std::stringstream text;
    if (in) text << in.rdbuf();
    if (!in) return Error(fromErrno(errno ? errno : EIO), path + ": cannot be read (" + std::strerror(errno ? errno : EIO) + ")");
    return parse(text.str(), path);
}

Result<Config> Config::loadSettings(const std::string& path) {
    TRY(Config config, load(path));
    if (config.warnings().empty()) return config;
    // Never destroyed: other threads may read the file again while the process ends.
    static auto& guard = *new std::mutex;
    static auto& told = *new std::set<std::string>;
    const std::lock_guard lock(guard);
    for (const std::string& warning : config.warnings())
        if (told.size() < kMostWarnings && told.insert(warning.substr(path.size())).second) // a file can have several paths
            std::fprintf(stderr, "%s: warning: %s\n", program_invocation_short_name, warning.c_str());
    return config;
}

bool Config::isSetting(const std::string& key) { return std::ranges::count(settingNames(), key) > 0; }

// Also if the file is cut off in its secret, which must not be printed as the name of a missing file.
bool Config::hasOwnKey() const {
    const std::string key = stored("key");
    return key.find_first_not_of("0123456789abcdefABCDEF") == key.npos && values_.contains("name") && values_.contains("version");
}

std::vector<std::string> Config::warnings() const {
    std::vector<std::string> known = settingNames();
    if (hasOwnKey()) known.insert(known.end(), {"name", "version", "generation", "limits", "tls"});
    std::vector<std::string> out;
    for (const auto& [key, line] : lines_)
        if (out.size() < kMostWarnings && std::ranges::count(known, key) == 0)
            out.push_back(fmt::format("{} line {}: the key '{}' is unknown and has no effect{}", file_, line,
                                      key.substr(0, kLongestKeyShown), didYouMean(key, known)));
    return out;
}

namespace {
// The current folder is in a mount of ours: looking for a file there may take as long as the cluster is away, and it is about
// that that most who stand there ask. Asks the kernel only.
bool hereIsSkuaMount() {
    char here[4096];
    if (!::getcwd(here, sizeof here)) return false;
    const std::string cwd = std::string(here) + "/";
    std::ifstream mounts("/proc/self/mounts");
    std::size_t longest = 0;
    bool ours = false;
    for (std::string line; std::getline(mounts, line);) { // source, point (blanks are \040), type
        std::istringstream fields(line);
        std::string source, point, type;
        fields >> source >> point >> type;
        for (std::size_t at; (at = point.find("\\040")) != point.npos;) point.replace(at, 4, " ");
        if (!point.ends_with('/')) point += '/';
        if (!cwd.starts_with(point) || point.size() < longest) continue;
        longest = point.size();
        ours = type.starts_with("fuse.skua");
    }
    return ours;
}
} // namespace

Result<Config> Config::find(const std::string& from_flag) {
    if (!from_flag.empty()) return loadSettings(from_flag);
    if (const char* env = std::getenv("SKUA_CONFIG"); env && *env) return loadSettings(env);
    const std::string places[] = {"skua.conf", homeFolder() + "/.config/skua/skua.conf", "/etc/skua/skua.conf",
                                  defaultClusterFolder() + "/skua.conf"};
    const bool in_mount = hereIsSkuaMount();
    for (const auto& place : places)
        if (!(in_mount && place == places[0]) && ::access(place.c_str(), F_OK) == 0) return loadSettings(place);
    return Config();
}

std::string Config::source(const std::string& key) const {
    const std::string variable = variableOf(key);
    const char* env = std::getenv(variable.c_str());
    return env && *env ? variable : file_;
}

std::string Config::get(const std::string& key) const {
    if (const char* env = std::getenv(variableOf(key).c_str()); env && *env) return env;
    return stored(key);
}
std::string Config::stored(const std::string& key) const {
    const auto it = values_.find(key);
    return it == values_.end() ? "" : it->second;
}

Result<ClusterId> Config::cluster() const {
    const auto id = fromHex(get("cluster"));
    if (!id)
        return Error(Code::Invalid, (file_.empty() ? "no skua.conf was found" : file_) + ": `cluster` must be 16 hex digits");
    return ClusterId{*id};
}

Result<> Config::checkCluster(const std::string& key, ClusterId id, const std::vector<std::string>& registry_flag) const {
    const std::string named = get("cluster");
    const bool elsewhere = source(key) != file_ && (!registry_flag.empty() || source("registry") != file_);
    if (named.empty() || (elsewhere && source("cluster") == file_)) return Ok{};
    if (const auto number = fromHex(named); number && *number == id.value) return Ok{};
    Error wrong(Code::Invalid);
    wrong.detail = fmt::format( // two paths can be longer than what the constructor keeps
        "{}: `cluster` is {}, but the key {} belongs to another cluster, {}; correct `cluster`, or name the right key with `{}`",
        source("cluster"), named.substr(0, kLongestKeyShown), path(key), toHex(id.value), key);
    return wrong;
}

Result<u64> Config::count(const std::string& key) const {
    const auto value = stored(key).empty() ? Result<u64>(u64{0}) : parseCount(stored(key));
    return value ? value : Error(Code::Invalid, fmt::format("{}: `{}`: {}", file_, key, value.error().detail));
}

Result<u64> Config::seconds(const std::string& key) const {
    const auto value = get(key).empty() ? Result<u64>(u64{0}) : parseWhole(get(key), kInSeconds);
    return value ? value : Error(Code::Invalid, fmt::format("{}: `{}`: {}", source(key), key, value.error().detail));
}

Result<std::vector<std::string>> Config::registry() const {
    auto all = splitList(get("registry"));
    if (all.empty())
        return Error(Code::NotFound,
                     file_.empty() ? "no cluster is configured; start one with `skua cluster up`, or use --config or --registry"
                                   : file_ + ": `registry` is missing; it lists the addresses of registry servers");
    for (std::string& one : all) one = std::string(unquoted(one));
    return all;
}

Result<std::string> Config::clusterKey() const {
    const std::string at = path("cluster_key");
    if (at.empty())
        return Error(Code::NotFound, (file_.empty() ? std::string("no skua.conf was found") : file_ + " has no `cluster_key`") +
                                         "; use --config or SKUA_CLUSTER_KEY");
    return at;
}

std::string Config::path(const std::string& key) const {
    const std::string value = get(key);
    if (value.empty() || value[0] == '/') return value;
    if (key == "key" && hasOwnKey() && value == stored(key)) return file_;
    if (value.starts_with("~/")) return homeFolder() + value.substr(1);
    const auto slash = file_.rfind('/');
    // What the environment says is relative to where we are, as everywhere.
    if (stored(key) != value || slash == file_.npos) return value;
    return file_.substr(0, slash + 1) + value;
}

std::string Config::text() const {
    std::string out;
    for (const auto& [key, value] : values_) out += key + " = " + value + "\n";
    return out;
}

std::vector<std::string> splitList(std::string_view text) {
    std::vector<std::string> out;
    for (const std::string_view part : splitAt(text, ','))
        if (const auto one = trimmed(part); !one.empty()) out.emplace_back(one);
    return out;
}

std::string toHex(u64 value) { return fmt::format("{:016x}", value); }

Result<u64> fromHex(std::string_view text) {
    const auto value = fromDigits(text, 16);
    if (!value || text.size() != 16) return Error(Code::Invalid, "expected 16 hex digits");
    return *value;
}

std::string homeFolder() {
    if (const char* home = std::getenv("HOME"); home && *home) return home;
    if (const passwd* p = getpwuid(getuid()); p && p->pw_dir) return p->pw_dir;
    return "/";
}

std::string defaultClusterFolder() {
    if (const char* dir = std::getenv("SKUA_DIR"); dir && *dir) return dir;
    return homeFolder() + "/.local/share/skua/default";
}

} // namespace skua
