// Privileges: the setuid and setgid bits of a file, which go when its bytes or its owner change, as on ext4. Nobody's bytes
// shall run with another user's rights.
//
// The kernel (FUSE_HANDLE_KILLPRIV_V2, Linux 5.12) leaves that to the driver and marks the requests that take them away;
// an older kernel changes the mode itself. What changed the attributes here is told to the kernel, which would go on using
// its own for a second.
#pragma once

#include "fuse/kernel/request.h"
#include "fuse/nodes.h"

namespace skua::fuse {

class Mount;

// What is left of `node`'s mode when `caller` changes it.
u32 withoutPrivileges(const Node& node, const Caller& caller);
// With the node's lock.
Task<Result<>> dropPrivileges(Mount& mount, NodePtr node, Caller caller);
// Without it.
Task<Result<>> lockAndDropPrivileges(Mount& mount, NodePtr node, Caller caller);

} // namespace skua::fuse
