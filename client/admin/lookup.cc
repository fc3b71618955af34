#include "client/admin/lookup.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include "core/base/text.h"

namespace skua::admin {

Result<registry::ServerRow> serverNamed(const registry::ClusterMap& map, const std::string& text) {
    for (const auto& s : map.servers)
        if (s.name == text) return s;
    for (const auto& s : map.servers)
        if (std::to_string(s.id.value) == text) return s;
    return Error(Code::Invalid, "there is no server " + text + ": `skua admin servers` lists them");
}

const registry::ServerRow* serverWithId(const registry::ClusterMap& map, ServerId id) {
    const auto at = std::ranges::find(map.servers, id, &registry::ServerRow::id);
    return at == map.servers.end() ? nullptr : &*at;
}

std::string serverName(const registry::ClusterMap& map, ServerId id, const char* unknown) {
    if (const auto* server = serverWithId(map, id)) return server->name;
    return unknown ? unknown : "server " + std::to_string(id.value);
}

Result<std::vector<NamedDisk>> disksNamed(const registry::ClusterMap& map, const std::string& text) {
    std::vector<NamedDisk> found;
    for (const auto& d : map.disks)
        for (const auto& s : map.servers)
            if (d.server == s.id && (std::to_string(d.id.value) == text || s.name == text))
                found.push_back({d, fmt::format("disk {} of {}", d.id.value, s.name)});
    if (found.empty())
        return Error(Code::Invalid,
                     "there is no disk or server " + text + ": `skua admin servers` lists servers and their disks");
    return found;
}

Result<registry::DiskRow> diskNamed(const registry::ClusterMap& map, const std::string& text) {
    for (const auto& d : map.disks)
        if (std::to_string(d.id.value) == text) return d;
    const auto found = disksNamed(map, text);
    if (!found)
        return Error(Code::Invalid, fmt::format("there is no disk {}; `skua admin servers` lists servers and their disks", text));
    if (found->size() == 1) return found->front().row;
    const std::vector<u32> ids = disksOf(map, found->front().row.server);
    return Error(Code::Invalid, fmt::format("{} has several disks; choose one by its number: {}", text, fmt::join(ids, ", ")));
}

std::vector<u32> disksOf(const registry::ClusterMap& map, ServerId server) {
    std::vector<u32> ids;
    for (const auto& disk : map.disks)
        if (disk.server == server) ids.push_back(disk.id.value);
    return ids;
}

const char* stateName(registry::DiskState state) {
    const char* names[] = {"up", "read-only", "draining", "dead", "removed"};
    return static_cast<u8>(state) < 5 ? names[static_cast<u8>(state)] : "unknown";
}

Result<GroupId> groupNamed(const std::string& text) {
    if (text == "registry") return kRegistryGroup;
    if (text == "cdc") return kCoordinatorGroup;
    const auto number = text.starts_with("shard:") && text.size() <= 10 ? fromDigits(text.substr(6)) : std::nullopt;
    if (!number) return Error(Code::Invalid, "--group " + text + ": write registry, cdc or shard:NUMBER");
    return groupOf(ShardId{static_cast<u16>(*number)});
}

std::string groupName(GroupId group) {
    if (group == kRegistryGroup) return "registry";
    if (group == kCoordinatorGroup) return "cdc";
    return "shard:" + std::to_string(numberOf(group));
}

registry::ServerRole roleFor(GroupId group) {
    if (kindOf(group) == GroupKind::kRegistry) return registry::ServerRole::kRegistry;
    return kindOf(group) == GroupKind::kCoordinator ? registry::ServerRole::kCoordinator : registry::ServerRole::kShard;
}

const registry::ServerHint* hintIfUp(const Hints& hints, ServerId server) {
    const auto at = hints.find(server.value);
    return at != hints.end() && at->second.up ? &at->second : nullptr;
}

bool leads(const Hints& hints, ServerId server, GroupId group) {
    const auto* hint = hintIfUp(hints, server);
    return hint && std::ranges::count(hint->leads, group) > 0;
}

ServerId leaderOf(const Hints& hints, GroupId group) {
    for (const auto& [id, _] : hints)
        if (leads(hints, ServerId{id}, group)) return ServerId{id};
    return {};
}

std::size_t votersThere(const registry::ClusterMap& map, const registry::GroupRow& group, const Hints& hints) {
    return static_cast<std::size_t>(std::ranges::count_if(group.members, [&](const raft::Member& m) {
        const auto* server = serverWithId(map, m.server);
        return server && (server->store == m.store || m.store == 0) && hintIfUp(hints, m.server);
    }));
}

} // namespace skua::admin
