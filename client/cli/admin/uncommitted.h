// Blocks of files that are still being written. No shard lists them yet, so a drain does not move them.
#pragma once

#include "client/client.h"

namespace skua::cli {

// NotPermitted: a writer may still commit blocks that are on this disk. The client must show the cluster's key. A disk that does
// not respond passes, because it serves no writer anyway; so do shards of earlier releases, which cannot tell.
Task<Result<>> checkNoUncommittedBlocks(client::Client& client, BlockServiceId disk);

} // namespace skua::cli
