// Permissions: the ACLs of nodes (acl.h), and what a new inode inherits from its directory. The kernel enforces them.
#pragma once

#include "fuse/acl.h"
#include "fuse/nodes.h"
#include "fuse/request.h"

namespace skua::fuse {

inline bool isAcl(const std::string& xattr) { return xattr == kAccessAcl || xattr == kDefaultAcl; }

// NoAttribute: the node has no such ACL.
Task<Result<std::string>> getAcl(Mount& mount, NodePtr node, std::string name);
// With the node's lock. An empty value removes the ACL. An access ACL also sets the mode.
Task<Result<>> setAcl(Mount& mount, NodePtr node, std::string name, std::string value, Caller caller);

// What a new inode begins with.
struct Inherited {
    client::Owner owner;
    u32 mode = 0; // without the type
    std::vector<shard::Xattr> acls;
    // Directories and special files get their ACLs in further steps. Until then, only the owner has access.
    u32 modeAtFirst() const { return acls.empty() ? mode : mode & ~077u; }
};
// `mode`: with the type, and before the umask.
Task<Result<Inherited>> inherit(Mount& mount, NodePtr dir, Caller caller, u32 mode);
// Those further steps.
Task<Result<Attributes>> passOn(Mount& mount, const Inherited& inherited, Attributes made);

} // namespace skua::fuse
