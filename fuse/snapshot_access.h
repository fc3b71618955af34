// Who may enter a snapshot. `DIR/.snapshots/NAME` shows DIR as it was, and the kernel checks the permissions from there down. But
// it comes there through today's directories. The ones that were above DIR at the snapshot's time are checked here, up to the
// top of the volume.
//
// The kernel shares names and attributes between all users. So it gets the attributes of such an entrance without a timeout, asks
// for them before each use of the directory, and passes a refusal on to that caller alone.
#pragma once

#include "fuse/cache/kernel_node.h"

namespace skua::fuse {

class Mount;

// It is an entrance to a snapshot, and some users may have been unable to reach it.
bool checksCallers(const Node& node);
// Denied: the caller could not search a directory that was above the entrance.
Task<Result<>> checkEntrance(Mount& mount, NodePtr entrance, vfs::Caller caller);

} // namespace skua::fuse
