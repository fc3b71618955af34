// How much space the cluster has: what df, statfs and status show.
#pragma once

#include "client/map/cluster.h"

namespace skua::client {

class Client;

// How a policy stores a full span. Nearly all space is in such spans, so this decides how much fits on the disks.
struct FullSpan {
    explicit FullSpan(const Policy& resolved);
    friend bool operator==(const FullSpan&, const FullSpan&) = default;

    u32 length;
    Geometry geometry;
};
// How many bytes of files with the scheme `to` take as much space on the disks as `bytes` with the scheme `from`.
u64 inSameSpace(u64 bytes, const FullSpan& from, const FullSpan& to);

// The logical sizes are bytes of files, and hold for one scheme.
struct FsSpace {
    u64 capacity = 0, free = 0, used = 0; // bytes of all disks, raw
    u64 free_logical = 0;                 // what can still be written, while enough failure domains have room
    u64 capacity_logical = 0;
    u64 inodes = 0, files = 0, directories = 0, bytes = 0, past_bytes = 0;
    u64 claimed = 0;                             // promised by fallocate(); free_logical is without it
    u32 disks = 0, disks_up = 0, disks_full = 0; // full: no room for a block of a long file
};

// Only what the map and the disks' last reports say.
FsSpace spaceOnDisks(Cluster& cluster, const FullSpan& span);
// The same for a writer, who cannot use reserved space or full shards. It asks nobody, and counts no files.
FsSpace knownSpace(Client& client, const FullSpan& span);
// Asks the registry and all shards. Without `span` it uses the map's scheme, which follows the root directory's within seconds.
Task<Result<FsSpace>> askSpace(Client& client, std::optional<FullSpan> span = {});

// What is still on the disks, but will be freed.
struct WaitingSpace {
    u64 replaced_bytes = 0, replaced_for_ns = 0; // as in shard::GetWaiting
    std::optional<u64> past_in_ns;
};
// Shards that do not know this request, or do not answer, add nothing.
Task<WaitingSpace> askWaitingSpace(Client& client);

} // namespace skua::client
