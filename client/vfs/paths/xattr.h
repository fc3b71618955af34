// Extended attributes as values, and the rules about their names that the mount and the command line share.
#pragma once

#include "client/meta/metadata.h"
#include "client/vfs/paths/acl.h"

namespace skua::client {

struct Xattr {
    std::string name, value;
    friend bool operator==(const Xattr&, const Xattr&) = default;
};
using Xattrs = std::vector<Xattr>;
// Converts them for a commit. Only the library calls this.
std::vector<shard::Xattr> rowsOf(const Xattrs& xattrs);

// Of the kernel's own attributes ("system."), only ACLs are stored. Labels of security modules are not.
bool isStoredXattr(std::string_view name);
// A directory keeps in this attribute what undeleteTree() has restored in it. It is neither listed nor copied.
inline constexpr const char* kUndeleteXattr = "system.skua.undelete";
// A file loses this attribute when it gets other bytes, as it loses its setuid bit.
inline bool isCapability(const Xattr& xattr) { return xattr.name == "security.capability"; }

// The names that users see.
Task<Result<std::vector<std::string>>> xattrNamesOf(Metadata& metadata, InodeId inode);
// The same with their values. The access ACL agrees with the mode in `attributes`.
Task<Result<Xattrs>> xattrsOf(Metadata& metadata, Attributes attributes);
// Creates or replaces one.
Task<Result<>> storeXattr(Metadata& metadata, InodeId inode, std::string name, std::string value);

} // namespace skua::client
