// Gives an existing file all the bytes of a source as its new content.
#pragma once

#include "client/vfs/paths/source.h"

namespace skua::client {

// This fills in the content and the reservation of `set`. The old content gets the retention of `dir`. If the reservation has
// expired, the bytes are written again under another one. After an error, the caller decides whether the writer gives up.
Task<Result<Attributes>> replaceContent(Client& client, FileWriter& writer, Source& source, shard::SetContent set, InodeId dir);

} // namespace skua::client
