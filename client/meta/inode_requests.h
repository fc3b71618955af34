// InodeRequests: finds inodes, lists directories, and reads and changes attributes. It checks names before it sends them.
#pragma once

#include <span>
#include "client/meta/features.h"
#include "client/meta/leases.h"

namespace skua::client {

struct Entry {
    InodeId inode;
    Wall edge; // when the name came to name it
    Attributes attributes;
};

// What a listing tells of each entry besides its name and its inode.
enum class Detail : u8 {
    kNames,      // The entry has attributes only if its inode lives in the directory's shard.
    kAttributes, // It lacks them only if its inode has vanished meanwhile.
    kXattrs,     // It also has short extended attributes, if the shard tells them.
};

class InodeRequests {
public:
    InodeRequests(Leases& leases, Watches& watches, Snapshots& snapshots, Features& features)
        : leases_(leases), watches_(watches), snapshots_(snapshots), features_(features) {}

    // `.snapshots` is the index of a directory's snapshots, unless a real entry has that name (snapshots.h).
    Task<Result<Entry>> lookup(InodeId dir, std::string name); // attributes from wherever they live
    Task<Result<Attributes>> getAttr(InodeId inode);           // NotFound: no such inode (any more)
    Task<Result<std::vector<std::optional<Attributes>>>> getAttrs(std::vector<InodeId> inodes); // shards in parallel
    // One page. DirectoryPages reads a whole directory.
    Task<Result<shard::ReadDir::Reply>> readDir(InodeId dir, u64 cookie, u32 limit, Detail detail = Detail::kNames);
    Task<Result<std::string>> readLink(InodeId inode);
    Task<Result<std::string>> getXattr(InodeId inode, std::string name);
    Task<Result<std::vector<std::string>>> listXattr(InodeId inode);
    Task<Result<InodeId>> getParent(InodeId dir);

    Task<Result<Attributes>> setAttr(shard::SetAttr request);
    Task<Result<>> setXattr(InodeId inode, std::string name, std::string value, shard::XattrMode mode);
    Task<Result<>> removeXattr(InodeId inode, std::string name);
    Task<Result<>> hold(InodeId inode, bool release = false);

private:
    // The inodes at these places live in one shard.
    Task<> getAttrsAt(std::span<const std::size_t> places, const std::vector<InodeId>& inodes,
                      std::vector<std::optional<Attributes>>& into, Error& error);

    Leases& leases_;
    Watches& watches_;
    Snapshots& snapshots_;
    Features& features_;
};

} // namespace skua::client
