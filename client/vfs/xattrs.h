// Extended attributes and access control lists of nodes (paths/acl.h), and what a new inode inherits from its directory.
//
// Of the kernel's own attributes ("system."), only ACLs are kept. Labels of security modules are not: `ls -l` asks for one per
// file, unless it hears once that there are none. For such names the functions return NotSupported.
#pragma once

#include "client/vfs/front.h"
#include "client/vfs/paths/access.h"

namespace skua::vfs {

class Vfs;

// NoAttribute: the node has none of this name.
Task<Result<std::string>> getXattr(Vfs& vfs, NodePtr node, std::string name);
Task<Result<std::vector<std::string>>> listXattr(Vfs& vfs, NodePtr node);
// `flags`: XATTR_CREATE, XATTR_REPLACE. An access ACL also sets the mode. NoSpace: all of them together would be too long.
Task<Result<>> setXattr(Vfs& vfs, Call& call, NodePtr node, std::string name, std::string value, int flags);
Task<Result<>> removeXattr(Vfs& vfs, Call& call, NodePtr node, std::string name);

// What a new inode begins with.
using Inherited = client::Access;
// `mode`: with the type, and before the umask.
Task<Result<Inherited>> inherit(Vfs& vfs, NodePtr dir, Caller caller, u32 mode);

} // namespace skua::vfs
