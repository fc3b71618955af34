// Clusters of two releases. Some begin at level 2, with servers that know no later one. These are upgraded one after the other
// while everything else goes on, and some go back; when all are upgraded the registry says so, and the groups rise.
//
// All processes run the same code here. A process "of release 2" never sees a later level than 2 (witness.cc:Watched), which is
// all that its code could tell.
#include <algorithm>
#include "shard/content/reservations.h"
#include "tests/sim/machines/cluster.h"

namespace skua::sim {

void Cluster::beginMixed() {
    mixed = true;
    // Level 2 has only some reservations left, and level 3 has more: the first users of a shard take the last ones at once.
    given_reservations = shard::reservations::kLastCounted - static_cast<u32>(releases.between(1, 4));
    for (auto& m : machines)
        if (releases.oneIn(2)) m->knows = kOldestLevel;
    machines[releases.below(machines.size())]->knows = kOldestLevel;
}

u32 Cluster::readyLevel() {
    ready = ready || std::all_of(machines.begin(), machines.end(), [](const auto& m) { return m->knows == kLevel; });
    return ready ? kLevel : kOldestLevel;
}

void Cluster::upgradeOne() {
    if (ready) return;
    const u32 from = releases.oneIn(6) ? kLevel : kOldestLevel;
    std::vector<Machine*> some;
    for (auto& m : machines)
        if (m->knows == from) some.push_back(m.get());
    if (some.empty()) return;
    Machine& m = *some[releases.below(some.size())];
    world.count(from == kLevel ? "a server goes back to the release before" : "a server is upgraded");
    m.crash();
    m.knows = from == kLevel ? kOldestLevel : kLevel;
    world.after(releases.below(3 * kSecond), [&m] { m.start(); });
}

void Cluster::upgradeAll() {
    for (auto& m : machines) {
        if (m->knows == kLevel) continue;
        m->crash();
        m->knows = kLevel;
        m->start();
    }
}

} // namespace skua::sim
