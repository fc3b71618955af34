// Access: who may use an inode, and what a new one inherits from its directory. The mount and the command line share these
// rules, which are those of Linux: a setgid directory passes on its group, and a default ACL takes the place of the umask.
#pragma once

#include "client/vfs/paths/xattr.h"

namespace skua::client {

struct Access {
    Owner owner;
    u32 mode = 0; // without the type
    Xattrs acls;
    // Directories and special files get their ACLs in further steps. Until then, only the owner has access.
    u32 modeAtFirst() const { return acls.empty() ? mode : mode & ~077u; }
};

// Pure. `defaults`: the directory's default ACL, or empty. `mode`: with the type, and before the umask.
Access inheritFrom(const Attributes& dir, const std::string& defaults, Owner owner, u32 mode, u32 umask);
// The further steps for an inode that was made with modeAtFirst().
Task<Result<Attributes>> passOn(Metadata& metadata, Access access, Attributes made);

// The user for whom a command makes an inode.
struct Creator {
    Owner owner;
    std::optional<u32> mode{}; // as `mkdir -m` sets it; none: what the default ACL or the umask leaves
    u32 umask = 022;
};
// Empty: the directory has none.
Task<Result<std::string>> defaultAclOf(Metadata& metadata, InodeId dir);
// `type`: S_IFREG, S_IFDIR or S_IFLNK.
Task<Result<Access>> accessIn(Metadata& metadata, InodeId dir, Creator creator, u32 type);
// Makes a directory with its ACLs, or leaves none.
Task<Result<Attributes>> makeDirectory(Metadata& metadata, InodeId dir, std::string name, Access access);

} // namespace skua::client
