// How much space the cluster has: what df, statfs and status show.
#pragma once

#include "client/cluster.h"

namespace skua::client {

class Client;

struct FsSpace {
    u64 capacity = 0, free = 0, used = 0; // bytes of all disks, raw
    u64 free_logical = 0; // what can still be written by the default policy: while enough failure domains have room
    u64 capacity_logical = 0;
    u64 inodes = 0, files = 0, directories = 0, bytes = 0, past_bytes = 0;
    u64 claimed = 0;                             // promised by fallocate(); free_logical is without it
    u32 disks = 0, disks_up = 0, disks_full = 0; // full: no room for a block of a long file
};

// Only what the map and the disks' last reports say.
FsSpace spaceOnDisks(Cluster& cluster);
// Asks the registry and all shards.
Task<Result<FsSpace>> askSpace(Client& client);

// What is still on the disks, but will be freed.
struct WaitingSpace {
    u64 replaced_bytes = 0, replaced_for_ns = 0; // as in shard::GetWaiting
    std::optional<u64> past_in_ns;
};
// Shards that do not know this request, or do not answer, add nothing.
Task<WaitingSpace> askWaitingSpace(Client& client);

} // namespace skua::client
