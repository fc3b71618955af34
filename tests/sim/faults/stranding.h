// Stranding: a leader is cut off from its group, logs a burst of requests that never commit, and loses its rows.
//
// The rows that it then gets from the next leader contradict its log at their own index. The other faults almost never
// produce that state, because it needs more uncommitted entries than the next leader commits in the meantime.
#pragma once

#include "tests/sim/users/worker.h"

namespace skua::sim {

// Waits until the group of the root directory is healthy, and strands its leader once. Returns early if `life` dies.
Task<> strandLeader(Cluster& cluster, ClientLife& life);

} // namespace skua::sim
