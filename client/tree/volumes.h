// Volumes: directory trees to which a key can be confined (docs/operating/security.md). Errors name the path.
#pragma once

#include "client/client.h"

namespace skua::client {

struct NewVolume {
    u32 mode = 0755;
    Owner owner;
    shard::Amount quota; // 0: unlimited
};
Task<Result<Attributes>> makeVolume(Client& client, std::string path, NewVolume wish);
// It must be empty.
Task<Result<>> removeVolume(Metadata& metadata, std::string path);
// Invalid: the path is not the top directory of a volume.
Task<Result<InodeId>> volumeAt(Metadata& metadata, std::string path);

// What all shards have of each volume. A removed volume stays here until its past versions end.
Task<Result<std::map<InodeId, shard::TotalsRow>>> volumeTotals(Client& client);
// The paths of these directories. Removed ones are left out. It lists each directory above them once.
Task<Result<std::map<InodeId, std::string>>> pathsOf(Metadata& metadata, std::vector<InodeId> dirs);

struct Volume {
    InodeId id;
    std::string path;
    shard::TotalsRow totals;
    shard::Amount quota;
};
// In the order of their paths.
Task<Result<std::vector<Volume>>> listVolumes(Client& client);
// Stale: the client's key is confined to a volume that was removed.
Task<Result<>> checkOwnVolume(Metadata& metadata);

} // namespace skua::client
