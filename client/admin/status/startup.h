// What a program needs to know and do while it starts a cluster or adds servers to it. Each task looks once, and does not wait.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

// Invalid: writers cannot work with reservations of ids that last this long.
Result<> checkReservation(u64 seconds);
// Exists: one of the metadata servers at these addresses is called `own`. Two machines of one host name would take each other's
// place in the cluster. The pool must show the cluster's key.
Task<Result<>> checkNameIsFree(net::Pool& pool, std::vector<std::string> addresses, std::string own);

struct Readiness {
    std::string missing = "the registry"; // "2 of 8 disks"; empty: nothing
    std::string aside;                    // ids of the disks that are there, but that an administrator keeps out of use
    bool removed = false;                 // servers run whose disk was removed, or is not registered yet
};
// Asks the registry whether all groups are formatted and led and `disks` disks are up, and then reads the root directory.
// `seen` is unchanged if the registry does not answer.
Task<Result<>> lookAtReadiness(Client& client, u64 disks, Readiness& seen);
// Returns the id of a disk of this server that is up. NotFound: it has none yet.
Task<Result<u32>> servedDiskOf(Client& client, std::string server);
// Gives the root directory to a user if it still belongs to root, so that the user can write to it through a mount too.
Task<Result<>> ownTheRoot(Client& client, u32 uid, u32 gid);

} // namespace skua::admin
