#include "tests/sim/faults/older_copy.h"

#include <algorithm>

namespace skua::sim {

namespace {

constexpr u64 kLookAgainNs = 200 * kMillisecond;

struct FolderCopy {
    Machine& machine;
    u64 store;
    store::KvMemory kv;
    LogDisk log;
    Disk disk;
    GroupId group;
    Index last; // of that group's log
};

bool isSound(Cluster& cluster, const Machine& m) {
    return m.up() && m.broken == Machine::Broken::kNo && m.room == Machine::Room::kPlenty && !cluster.slow &&
           cluster.readable() && cluster.mended();
}

bool hasVotedSince(const Cluster& cluster, FolderCopy& copy) {
    return std::ranges::any_of(cluster.groups(), [&](GroupId id) {
        const raft::Group* group = copy.machine.life->server().group(id);
        return group && group->voteRow() != copy.disk.vote(id);
    });
}

bool othersHaveItsEntries(Cluster& cluster, const Machine& m) {
    for (const GroupId id : cluster.groups()) {
        const raft::Group* own = m.life->server().group(id);
        if (!own) continue;
        for (const raft::Member& voter : cluster.membersOf(id)) {
            const raft::Group* other = cluster.machineOf(voter).life->server().group(id);
            if (other != own && std::min(other->committed(), other->durable()) < own->log().last()) return false;
        }
    }
    return true;
}

void putBackLater(Cluster& cluster, const std::shared_ptr<FolderCopy>& copy) {
    World& world = cluster.world;
    Machine& m = copy->machine;
    if (!world.faults.crashes) return;
    if (m.store != copy->store || !isSound(cluster, m) || hasVotedSince(cluster, *copy)) return putBackOlderCopy(cluster);
    const raft::Group* group = m.life->server().group(copy->group);
    if (!group || group->durable() <= copy->last || !othersHaveItsEntries(cluster, m))
        return world.after(kLookAgainNs / 10, [&cluster, copy] { putBackLater(cluster, copy); });
    world.count("fault folder put back from an older copy");
    world.tell("{} is put back from an older copy", m.name);
    cluster.fell(m, 10 * kMillisecond);
    m.kv = std::move(copy->kv);
    m.log = std::move(copy->log);
    m.disk = std::move(copy->disk);
}

} // namespace

void putBackOlderCopy(Cluster& cluster) {
    cluster.world.after(kLookAgainNs, [&cluster] {
        if (!cluster.world.faults.crashes) return;
        const GroupId group = groupOf(kRoot.shard());
        if (!cluster.mended()) return putBackOlderCopy(cluster);
        const std::vector<raft::Member> voters = cluster.membersOf(group);
        Machine& m = cluster.machineOf(voters[&cluster.machineOf(voters[0]) == cluster.leaderOf(group) ? 1 : 0]);
        if (!isSound(cluster, m)) return putBackOlderCopy(cluster);
        const Index last = m.life->server().group(group)->log().last();
        const auto copy = std::make_shared<FolderCopy>(FolderCopy{m, m.store, m.kv, m.log, m.disk, group, last});
        copy->kv.crash();
        putBackLater(cluster, copy);
    });
}

} // namespace skua::sim
