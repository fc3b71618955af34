// A registry that takes the place of one that was lost completely. What it knows comes from a map that a server had kept. Then
// servers and disks register again, and the leader of each group reports its members.
#include <algorithm>
#include "registry/keys.h"
#include "registry/ops/apply.h"

namespace skua::registry {

void rebuild(store::Transaction& rows, const RebuiltConfig& config) {
    const ClusterMap& map = config.known.map;
    Meta meta;
    meta.config = {map.cluster, map.shards, map.replicas, map.local, map.policy, {}};
    meta.version = {config.epoch, 1};
    Incarnation highest = config.member.incarnation;
    std::vector<ServerRow> servers = map.servers;
    std::erase_if(servers, [&](const ServerRow& row) { return row.id == config.member.id; });
    servers.push_back(config.member);
    for (ServerRow& row : servers) {
        meta.last_server = std::max(meta.last_server, row.id);
        highest = std::max(highest, row.incarnation);
        // Each registers again, by its name: a registry that was made by mistake may have given it another number meanwhile.
        row.incarnation = {};
        Servers::put(rows, {row.id}, row);
    }
    for (const DiskRow& disk : map.disks) {
        // Nobody knows why a dead disk is dead. If it returns, it is used again.
        const bool dead = disk.state == DiskState::kDead;
        Disks::put(rows, {disk.id}, {disk, 0, dead, dead ? DiskState::kUp : DiskState{}});
        meta.last_disk = std::max(meta.last_disk, disk.id);
        highest = std::max(highest, disk.incarnation);
    }
    for (const GroupRow& group : map.groups) {
        if (group.id != kRegistryGroup) {
            Groups::put(rows, {group.id}, group);
            continue;
        }
        // A copy of the lost registry that is found later is not let in. Its server begins anew with an empty folder.
        for (const auto* list : {&group.members, &group.learners})
            for (const raft::Member& m : *list)
                if (m.store != 0 && m.store != config.member.store) Barred::put(rows, {m.store}, {m.server, {}, true, true});
    }
    putOwnGroup(rows, {{config.member.id, config.member.store}});

    // The map may be older than the last registrations.
    meta.last_server.value += kMostLost;
    meta.last_disk.value += kMostLost;
    Raised::put(rows, {}, {Incarnation{highest.value + kMostLost}});
    if (config.known.level > kOldestLevel) ClusterLevel::put(rows, {}, {config.known.level, config.known.level});
    keys::adopt(rows, config.known.keys);
    Metas::put(rows, {}, meta);
}

} // namespace skua::registry
