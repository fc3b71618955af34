#include "raft/process/directory.h"

#include <algorithm>
#include "core/base/log.h"

namespace skua::raft {

namespace {

// The map leaves removed disks out, but the hints name them. A shard needs the highest id to tell a removed disk from one that
// is newer than its map.
registry::ClusterMap withLastDisk(registry::ClusterMap map, const std::vector<registry::DiskHint>& hints) {
    registry::DiskRow last;
    last.state = registry::DiskState::kRemoved;
    for (const registry::DiskHint& hint : hints) last.id = std::max(last.id, hint.id);
    if (last.id.value != 0 && std::ranges::count(map.disks, last.id, &registry::DiskRow::id) == 0) map.disks.push_back(last);
    return map;
}

} // namespace

std::vector<net::Address> Directory::membersOf(GroupId group) {
    std::vector<net::Address> found;
    if (group == kRegistryGroup) {
        for (const auto& text : addresses_) found.push_back(net::Address{text});
        // It may have moved away from all that the configuration names.
        for (const auto& row : map_.servers)
            if (row.role == registry::ServerRole::kRegistry && std::find(found.begin(), found.end(), row.address) == found.end())
                found.push_back(row.address);
        return found;
    }
    for (const auto& row : map_.groups)
        if (row.id == group)
            for (const Member& member : row.members)
                if (auto address = addressOf(member.server); !address.text.empty()) found.push_back(address);
    return found;
}

net::Address Directory::addressOf(ServerId server) {
    for (const auto& row : map_.servers)
        if (row.id == server) return row.address;
    return {};
}

void Directory::suspect(GroupId group) {
    if (group == kRegistryGroup) addresses_ = registry_();
}

bool Directory::install(const registry::ClusterMap& map, const std::vector<registry::DiskHint>& hints) {
    if (map.version <= map_.version) return false;
    if (map_.cluster.value != 0 && map.cluster != map_.cluster) return false;
    if (map.servers.empty() && !map_.servers.empty()) {
        log::warn("map refused: it has no server any more number={}", map.version.number);
        return false;
    }
    if (map_.complete() && (!map.complete() || map.shards < map_.shards)) {
        static log::OncePerSecond often;
        if (often.allow())
            log::error(
                "map refused: the registry does not know this cluster's groups. If its data is lost, run `skua admin "
                "rebuild-registry` number={}{}",
                map.version.number, often.skipped());
        return false;
    }
    map_ = map;
    if (installed) installed(withLastDisk(map_, hints));
    changed_.pulse();
    return true;
}

Task<> followMap(Clock& clock, net::GroupCaller& caller, Directory& directory, const bool& stopping) {
    registry::MapClient registry(clock);
    while (!stopping) {
        const registry::MapClient::Wish wish{.wait = directory.map().version != registry::MapVersion{},
                                             .hints = directory.installed || directory.hinted};
        auto reply = co_await registry.ask(caller, directory.map(), wish);
        const bool installed = reply && reply->map && directory.install(*reply->map, registry.disks());
        if (reply && directory.hinted && (installed || !reply->map)) directory.hinted(registry.disks());
        if (installed) continue;
        Sleep nap(clock, reply && !reply->map ? 10 * kMillisecond : 500 * kMillisecond);
        co_await nap;
    }
}

} // namespace skua::raft
