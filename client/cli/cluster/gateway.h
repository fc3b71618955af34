// The S3 gateway of a local cluster: the process s3-0, and the named key `s3`.
#pragma once

#include "client/cli/cluster/local_cluster.h"

namespace skua::cli {

inline constexpr const char* kGateway = "s3-0";

// Starts it unless it runs, and makes the key unless it works. Returns the lines that set the variables of the AWS tools.
// None: it has printed why not.
std::optional<std::string> startGateway(LocalCluster& cluster);

} // namespace skua::cli
