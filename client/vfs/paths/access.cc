#include "client/vfs/paths/access.h"

#include <sys/stat.h>

namespace skua::client {

Access inheritFrom(const Attributes& dir, const std::string& defaults, Owner owner, u32 mode, u32 umask) {
    Access is{owner, mode & 07777, {}};
    if (dir.mode & S_ISGID) {
        is.owner.gid = dir.gid;
        if (S_ISDIR(mode)) is.mode |= S_ISGID;
    }
    std::optional<Acl> acl = Acl::parse(defaults);
    is.mode &= acl ? 07000 | acl->mode() : ~umask;
    if (!acl) return is;
    if (S_ISDIR(mode)) is.acls.push_back({kDefaultAcl, defaults});
    acl->setMode(is.mode);
    if (acl->saysMoreThanMode()) is.acls.push_back({kAccessAcl, acl->bytes()});
    return is;
}

Task<Result<Attributes>> passOn(Metadata& metadata, Access access, Attributes made) {
    if (access.acls.empty()) co_return made;
    for (const Xattr& acl : access.acls) CO_TRY_OK(co_await storeXattr(metadata, made.inode, acl.name, acl.value));
    shard::SetAttr set;
    set.inode = made.inode;
    set.mode = access.mode;
    co_return co_await metadata.inodes.setAttr(set);
}

Task<Result<std::string>> defaultAclOf(Metadata& metadata, InodeId dir) {
    const std::string name = kDefaultAcl;
    auto acl = co_await metadata.inodes.getXattr(dir, name);
    if (acl.code() == Code::NoAttribute) co_return std::string();
    co_return acl;
}

Task<Result<Access>> accessIn(Metadata& metadata, InodeId dir, Creator creator, u32 type) {
    CO_TRY(const Attributes parent, co_await metadata.inodes.getAttr(dir));
    std::string defaults;
    if (type != S_IFLNK) { CO_TRY(defaults, co_await defaultAclOf(metadata, dir)); }
    Access access = inheritFrom(parent, defaults, creator.owner, type | (type == S_IFREG ? 0666 : 0777), creator.umask);
    if (creator.mode) access.mode = (access.mode & S_ISGID) | (*creator.mode & 07777);
    // A setgid program must not run with a group that its creator did not choose.
    if (type == S_IFREG && access.owner.gid != creator.owner.gid && creator.owner.uid != 0) access.mode &= ~u32{S_ISGID};
    co_return access;
}

Task<Result<Attributes>> makeDirectory(Metadata& metadata, InodeId dir, std::string name, Access access) {
    CO_TRY(const Attributes made, co_await metadata.names.mkdir(dir, name, access.modeAtFirst(), access.owner));
    auto complete = co_await passOn(metadata, access, made);
    if (!complete) (void)co_await metadata.names.rmdir(dir, name);
    co_return complete;
}

} // namespace skua::client
