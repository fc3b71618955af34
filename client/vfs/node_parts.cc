#include "client/vfs/node_parts.h"

#include <sys/stat.h>

namespace skua::vfs {

void applyTo(Attributes& attributes, const shard::SetAttr& set) {
    if (set.mode) attributes.mode = (attributes.mode & S_IFMT) | *set.mode;
    if (set.uid) attributes.uid = *set.uid;
    if (set.gid) attributes.gid = *set.gid;
    if (set.atime) attributes.atime = *set.atime;
    if (set.mtime) attributes.mtime = *set.mtime;
}

void Deferred::add(const shard::SetAttr& set) {
    set_.inode = set.inode;
    if (set.mode) set_.mode = set.mode;
    if (set.uid) set_.uid = set.uid;
    if (set.gid) set_.gid = set.gid;
    if (set.atime) set_.atime = set.atime;
    if (set.mtime) set_.mtime = set.mtime;
}

Result<> OwnXattrs::set(const std::string& name, const std::string& value) {
    if (name.size() > kMaxXattrName) return Error(Code::NameTooLong, name);
    std::size_t bytes = name.size() + value.size();
    for (const shard::Xattr& x : all_)
        if (x.name != name) bytes += x.name.size() + x.value.value.size();
    if (bytes > kMaxXattrs) return Error(Code::NoSpace, "extended attributes have at most 4 KiB together");
    remove(name);
    all_.push_back({name, {value}});
    return Ok{};
}

void OwnXattrs::remove(const std::string& name) {
    std::erase_if(all_, [&](const shard::Xattr& x) { return x.name == name; });
}

const std::string* OwnXattrs::find(const std::string& name) const {
    const auto found = std::ranges::find(all_, name, &shard::Xattr::name);
    return found == all_.end() ? nullptr : &found->value.value;
}

} // namespace skua::vfs
