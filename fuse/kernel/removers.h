// Says which process removes a name, for its past version. Reads /proc, never a mounted path.
#pragma once

#include <sys/types.h>
#include "client/client.h"

namespace skua::fuse {

// `thread`: as a request carries it. The remover is unknown if the driver cannot see that thread.
Remover removerOf(client::Client& client, pid_t thread);

} // namespace skua::fuse
