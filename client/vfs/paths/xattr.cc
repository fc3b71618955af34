#include "client/vfs/paths/xattr.h"

namespace skua::client {

std::vector<shard::Xattr> rowsOf(const Xattrs& xattrs) {
    std::vector<shard::Xattr> rows;
    for (const Xattr& xattr : xattrs) rows.push_back({xattr.name, {xattr.value}});
    return rows;
}

bool isStoredXattr(std::string_view name) {
    return name.starts_with("system.") ? isAcl(name) : name != "security.selinux" && !name.starts_with("security.SMACK64");
}

Task<Result<std::vector<std::string>>> xattrNamesOf(Metadata& metadata, InodeId inode) {
    auto names = co_await metadata.inodes.listXattr(inode);
    if (names) std::erase(*names, kUndeleteXattr);
    co_return names;
}

Task<Result<Xattrs>> xattrsOf(Metadata& metadata, Attributes attributes) {
    CO_TRY(const auto names, co_await xattrNamesOf(metadata, attributes.inode));
    Xattrs all;
    for (const std::string& name : names) {
        auto value = co_await metadata.inodes.getXattr(attributes.inode, name);
        if (value.code() == Code::NoAttribute) continue;
        if (!value) co_return value.error();
        if (auto acl = Acl::parse(*value); acl && name == kAccessAcl) {
            acl->setMode(attributes.mode);
            *value = acl->bytes();
        }
        all.push_back({name, std::move(*value)});
    }
    co_return all;
}

Task<Result<>> storeXattr(Metadata& metadata, InodeId inode, std::string name, std::string value) {
    return metadata.inodes.setXattr(inode, std::move(name), std::move(value), shard::XattrMode::kAny);
}

} // namespace skua::client
