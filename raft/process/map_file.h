// The last cluster map and the list of named keys, in the folder of each metadata server. `skua admin rebuild-registry` needs
// both if the registry is lost, and a starting server needs the keys until it has reached the registry.
//
//   registry ─ map ─► Directory ─► DIR/map          at most once a second, and only a map that has all groups
//   DIR/map of some server ─ an administrator ─► REBUILD in the empty folder of a registry ─► its first rows
//   (registry/rebuild.cc)
//
// MapFile belongs to the ring's thread.
#pragma once

#include <string>
#include "core/async/offload.h"
#include "core/cluster/host_messages.h"
#include "core/net/security/gate.h"
#include "raft/process/data_dir.h"
#include "raft/process/directory.h"

namespace skua::raft {

class MapFile {
public:
    MapFile(Ring& ring, Offload& offload, const DataDir& folder, net::Gate& gate)
        : ring_(ring), offload_(offload), folder_(folder), gate_(gate) {}
    void load(); // gives the gate its stored list; it blocks
    bool hasOnlyCopy() const { return kept_.map.complete() && kept_.map.replicas == 1; } // by the map that was kept
    Task<> keep(Directory& directory);                                                   // until the process ends

private:
    Ring& ring_;
    Offload& offload_;
    const DataDir& folder_;
    net::Gate& gate_;
    registry::KnownCluster kept_;
};

// Is `map` to be kept in place of `kept`?
bool isNewer(const registry::ClusterMap& map, const registry::ClusterMap& kept);

// What makes a registry out of what is known of a lost one; `name` and `store` are its only member's.
Format rebuiltRegistry(registry::KnownCluster known, const std::string& name, u64 store, Wall now);

} // namespace skua::raft
