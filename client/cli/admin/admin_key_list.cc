// admin key list.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/admin/admin.h"
#include "client/tree/volumes.h"

namespace skua::cli {

namespace {

using VolumePaths = std::map<InodeId, std::string>;

const char* stateOf(const net::KeyRow& key, const net::Keys& keys) {
    switch (key.state) {
        case net::KeyState::kActive: return key.generation < keys.inUse().number() ? "outdated" : "active";
        case net::KeyState::kSuspended: return "suspended";
        case net::KeyState::kRevoked: return "revoked";
        case net::KeyState::kExpired: return "expired";
    }
    return "unknown";
}

std::vector<std::string> rightsIn(const net::Limits& limits) {
    std::vector<std::string> names;
    for (const net::Right right : net::kRights)
        if (limits.has(right)) names.emplace_back(net::nameOf(right));
    return names;
}

// A volume whose path is not known is called by its id.
std::string volumeOf(const net::Limits& limits, const VolumePaths& paths) {
    const auto path = paths.find(limits.volume);
    return path != paths.end() ? path->second : fmt::format("#{}", limits.volume.value);
}

nlohmann::json jsonOf(const net::KeyRow& key, const net::Keys& keys, const VolumePaths& paths) {
    const auto seconds = [](Wall wall) { return wall == Wall{} ? nlohmann::json() : nlohmann::json(wall.value / kSecond); };
    const net::Limits& limits = key.limits;
    nlohmann::json out = {{"name", key.name()},
                          {"state", stateOf(key, keys)},
                          {"version", key.version},
                          {"generation", key.generation},
                          {"volume", nullptr},
                          {"rights", rightsIn(limits)},
                          {"squash", nullptr},
                          {"clear", key.clear},
                          {"made", seconds(key.made)},
                          {"expires", seconds(key.expires)},
                          {"previous_until", seconds(key.previous == 0 ? Wall{} : key.previous_until)}};
    if (limits.confined()) out["volume"] = volumeOf(limits, paths);
    if (limits.squash) out["squash"] = {{"uid", limits.squash->uid}, {"gid", limits.squash->gid}};
    return out;
}

void printTable(const KeyWork& work, const VolumePaths& paths) {
    constexpr const char* kRow = "{:<{}}  {:<9}  {:<24}  {:<11}  {:<16}  {}\n";
    std::size_t width = 4;
    for (const net::KeyRow& key : work.list.keys) width = std::max(width, key.name().size());
    if (work.list.keys.empty()) print("there are no named keys; `skua admin key add NAME` makes one\n");
    else print(fmt::format(kRow, "name", width, "state", "rights", "squash", "expires", "volume"));
    for (const net::KeyRow& key : work.list.keys) {
        const net::Limits& limits = key.limits;
        print(fmt::format(kRow, key.name(), width, stateOf(key, work.keys),
                          limits.rights == 0 ? "read-only" : fmt::format("{}", fmt::join(rightsIn(limits), ",")),
                          limits.squash ? fmt::format("{}:{}", limits.squash->uid, limits.squash->gid) : "-",
                          key.expires == Wall{} ? "never" : humanTime(key.expires),
                          limits.confined() ? shownName(volumeOf(limits, paths)) : "all"));
    }
    if (!work.list.settings.secure) print("unnamed keys work, too, and have no limits; `skua admin secure` ends them\n");
}

// The keys are listed even if the shards do not answer, as during a restore.
Task<Result<>> printKeys(KeyWork& work, bool as_json) {
    std::set<InodeId> volumes;
    for (const net::KeyRow& key : work.list.keys)
        if (key.limits.confined()) volumes.insert(key.limits.volume);
    admin::limitRequests(work.client, 5 * kSecond);
    const std::vector<InodeId> tops(volumes.begin(), volumes.end());
    auto found = co_await client::pathsOf(work.client.metadata, tops);
    const VolumePaths paths = found ? std::move(*found) : VolumePaths();
    if (!as_json) {
        printTable(work, paths);
        co_return Ok{};
    }
    JsonList all;
    for (const net::KeyRow& key : work.list.keys) all.add(jsonOf(key, work.keys, paths));
    all.end();
    co_return Ok{};
}

} // namespace

void addAdminKeyList(Commands& all) {
    auto json = std::make_shared<bool>(false);
    Flags& f = all.add("admin key list", "Lists the named keys, without their secrets", "skua admin key list",
                       [&all, json] { return withKeyList(all.settings, [&](KeyWork& work) { return printKeys(work, *json); }); });
    f.flag("--json", *json, "Print JSON");
    f.note("An outdated key comes from an earlier cluster key, and must be rotated. A removed volume is shown by its number.");
}

} // namespace skua::cli
