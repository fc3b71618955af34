// A fault: the folder of a metadata server is copied while it runs, and the copy is put back a little later, as with the
// snapshot of a virtual machine. The server keeps its store id, and has lost entries that it had acknowledged.
#pragma once

#include "tests/sim/machines/cluster.h"

namespace skua::sim {

// No protocol survives this at every moment. So it waits until the other members have all that the server will forget, and
// begins again if the server has voted since the copy.
void putBackOlderCopy(Cluster& cluster);

} // namespace skua::sim
