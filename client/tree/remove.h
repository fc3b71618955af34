// Removes a tree, with many requests at a time. Memory is limited, however wide the tree is.
#pragma once

#include "client/vfs/paths/files.h"

namespace skua::client {

// Removes whatever has the path, with all that is below it, and returns the number of names. With `now`, no past versions are
// kept. After the first error, only the requests that have begun are completed.
Task<Result<u64>> removeTree(FileSystem& fs, std::string path, bool now = false);

} // namespace skua::client
