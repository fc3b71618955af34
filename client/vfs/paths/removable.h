// Which name a path removes.
#pragma once

#include "client/vfs/paths/path.h"

namespace skua::client {

// As resolveExisting(), but the path must end in the name itself. Like rm(1), it refuses the root, "." and "..", and a symbolic
// link with a slash behind it: these would remove a directory that the user has not named.
Task<Result<Place>> resolveRemovable(Metadata& metadata, std::string path);

} // namespace skua::client
