// The last cluster map, in the folder of each metadata server: for `skua admin rebuild-registry`, if the registry is lost
// completely.
//
//   registry ─ map ─► Directory ─► DIR/map          at most once a second, and only a map that has all groups
//   DIR/map of some server ─ an administrator ─► REBUILD in the empty folder of a registry ─► its first rows
//   (registry/rebuild.cc)
//
// MapFile belongs to the ring's thread.
#pragma once

#include <string>
#include "core/async/offload.h"
#include "raft/messages.h"
#include "raft/process/data_dir.h"
#include "raft/process/directory.h"

namespace skua::raft {

class MapFile {
public:
    MapFile(Ring& ring, Offload& offload, const DataDir& folder) : ring_(ring), offload_(offload), folder_(folder) {}
    Task<> keep(Directory& directory); // until the process ends

private:
    Ring& ring_;
    Offload& offload_;
    const DataDir& folder_;
};

// Is `map` to be kept in place of `kept`?
bool isNewer(const registry::ClusterMap& map, const registry::ClusterMap& kept);

// What makes a registry out of what is known of a lost one; `name` and `store` are its only member's.
Format rebuiltRegistry(registry::KnownCluster known, const std::string& name, u64 store, Wall now);

} // namespace skua::raft
