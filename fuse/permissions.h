// Permissions: the ACLs of nodes (client/vfs/paths/acl.h), and what a new inode inherits from its directory. The kernel enforces
// them.
#pragma once

#include "client/vfs/paths/access.h"
#include "fuse/kernel/request.h"
#include "fuse/nodes.h"

namespace skua::fuse {

using client::isAcl;

// NoAttribute: the node has no such ACL.
Task<Result<std::string>> getAcl(Mount& mount, NodePtr node, std::string name);
// With the node's lock. An empty value removes the ACL. An access ACL also sets the mode.
Task<Result<>> setAcl(Mount& mount, NodePtr node, std::string name, std::string value, Caller caller);

// What a new inode begins with.
using Inherited = client::Access;
// `mode`: with the type, and before the umask.
Task<Result<Inherited>> inherit(Mount& mount, NodePtr dir, Caller caller, u32 mode);
// Gives a new directory or special file its ACLs.
Task<Result<Attributes>> passOn(Mount& mount, const Inherited& inherited, Attributes made);

} // namespace skua::fuse
