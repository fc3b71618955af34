// Makes a registry anew that is lost completely, from the cluster map that a metadata server has kept (raft/process/map_file.h).
// A registry server that finds this map as REBUILD in its empty folder starts from it. Files are used with blocking calls.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

struct KeptMap {
    std::string file;
    registry::KnownCluster known;
};
Result<KeptMap> readMap(const std::string& file, ClusterId cluster);
// The newest one that a server in a subfolder of `folder` has kept.
Result<KeptMap> newestMap(const std::string& folder, ClusterId cluster);
// Writes REBUILD into the folder, which is made if it is missing.
Result<> putMap(const std::string& folder, const KeptMap& kept);

// Exists: a registry server answers. One that has the data must go on, and one that was made anew by mistake must not run beside
// the rebuilt one. The pool must show the cluster's key.
Task<Result<>> checkNoRegistryRuns(net::Pool& pool, std::vector<std::string> addresses);
// Exists: the folder has the data of a registry, which only does not run. One that was made by mistake has no map of its own.
Result<> checkNoRegistryData(const std::string& folder, ClusterId cluster);

} // namespace skua::admin
