// Holds: somebody has this inode or content open, so it is not purged within 30 minutes of age. A mount holds a directory while
// it writes a new file there; other clients cannot remove the directory meanwhile (client/vfs/commit/directory_holds.h).
#pragma once

#include "shard/context.h"

namespace skua::shard::holds {

void put(Context&, u64 id, ClientId); // or prolongs
void release(Context&, u64 id, ClientId);
// A hold ends, and what it kept is looked at again.
void expire(Context&, const HoldKey&);
// The end of the last one; none: nobody holds it.
std::optional<Age> heldUntil(const Context&, u64 id);
// By a client other than the sender of this request.
bool heldByAnother(const Context&, InodeId);

} // namespace skua::shard::holds
