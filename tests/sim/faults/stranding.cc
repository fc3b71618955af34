#include "tests/sim/faults/stranding.h"

#include <algorithm>

namespace skua::sim {

namespace {

constexpr u32 kBurst = 200;

// The root has no such name, so the request changes nothing even if it commits.
Task<> logOneEntry(ClientLife& life) {
    auto removed = co_await life.client.metadata.names.unlink(kRoot, "never-made");
    if (removed) life.world.fail("a name that was never made has been removed");
}

bool mayLoseRows(Cluster& cluster, GroupId group) {
    if (!cluster.world.faults.crashes || cluster.slow || !cluster.mended() || !cluster.readable()) return false;
    const auto members = cluster.membersOf(group);
    return std::all_of(members.begin(), members.end(),
                       [&](const raft::Member& member) { return cluster.hasRows(cluster.machineOf(member), group); });
}

} // namespace

Task<> strandLeader(Cluster& cluster, ClientLife& life) {
    World& world = cluster.world;
    const GroupId group = groupOf(kRoot.shard());
    auto started = co_await life.client.start(10 * kMinute);
    if (!started) co_return;
    do {
        Sleep nap(life.clock, 5 * kSecond);
        co_await nap;
        if (life.dead) co_return;
        (void)co_await logOneEntry(life); // The client learns who leads.
    } while (!cluster.leaderOf(group) || !mayLoseRows(cluster, group));

    Machine& leader = *cluster.leaderOf(group);
    const u64 away = 10 * cluster.pace * kSecond;
    for (const raft::Member& member : cluster.membersOf(group))
        if (const Machine& other = cluster.machineOf(member); &other != &leader)
            cluster.network.cut(leader.node, other.node, world.now() + away);
    for (u32 i = 0; i < kBurst; i++) life.tasks.spawn(logOneEntry(life));
    world.after(400 * kMillisecond, [&cluster, &leader, group, away, client = life.self] {
        if (client) client->die(); // Otherwise it would send the burst to the next leader.
        if (!mayLoseRows(cluster, group)) return;
        cluster.world.count("fault leader stranded");
        cluster.fell(leader, away);
        leader.loseRows(group);
        cluster.stranded = {group, leader.store, cluster.world.now() + 2 * away};
    });
}

} // namespace skua::sim
