// Paths on a mount, for commands that also take paths in SkuaFS: /mnt/skua/report is /report in that mount's cluster.
#pragma once

#include "client/cli/command.h"

namespace skua::cli {

struct ClusterPath {
    std::string path;   // in SkuaFS
    std::string config; // the configuration file of the mount's cluster; empty: unknown, or the path is on no mount
    std::string point;  // empty: the path is on no mount
};
// A path that begins with `skua:` is never on a mount. Its last names need not exist. Invalid: it is relative, and on no mount.
Result<ClusterPath> clusterPath(const std::string& text);
// Makes `settings` name the cluster of the path's mount. It fails if that is unknown, or if --config names another cluster.
Result<> useClusterOf(const ClusterPath& path, Settings& settings);

// What to add to a message if `missing`, a path that SkuaFS does not have, leads to a mount point of this machine; else empty.
std::string mountPointAdvice(const std::string& missing);

} // namespace skua::cli
