#include "client/vfs/node_parts.h"

#include <sys/stat.h>

namespace skua::vfs {

void Deferred::add(InodeId inode, const shard::SetAttr& set, const Attributes& now) {
    set_.inode = inode;
    if (set.mode) set_.mode = set.mode;
    if (set.uid) set_.uid = set.uid;
    if (set.gid) set_.gid = set.gid;
    if (set.atime || set.atime_now) set_.atime = now.atime;
    if (set.mtime || set.mtime_now) set_.mtime = now.mtime;
}

void Deferred::showIn(Attributes& attributes) const {
    if (set_.mode) attributes.mode = (attributes.mode & S_IFMT) | *set_.mode;
    if (set_.uid) attributes.uid = *set_.uid;
    if (set_.gid) attributes.gid = *set_.gid;
    if (set_.atime) attributes.atime = *set_.atime;
    if (set_.mtime) attributes.mtime = *set_.mtime;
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
