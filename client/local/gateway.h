// The S3 gateway of a local cluster: the process s3-0, and the named key `s3`.
#pragma once

#include "client/local/local_cluster.h"

namespace skua::local {

// Starts it unless it runs, and makes the key unless it works. Returns the lines that set the variables of the AWS tools.
// The detail of an error is a whole message. It blocks.
Result<std::string> startGateway(const LocalCluster& cluster, const Tell& warn);

} // namespace skua::local
