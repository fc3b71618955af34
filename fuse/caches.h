// Caches: how long the kernel and the mount trust names and attributes, and how they drop them when other clients change them.
//
// While the watch of a shard is alive (client/watches.h), they are trusted for 10 s, otherwise for one second. open() and locks
// do not depend on any of this: they ask the shard (names.h).
#pragma once

#include <functional>
#include <set>
#include "fuse/nodes.h"

namespace skua::fuse {

class Mount;

class Caches {
public:
    using KernelNames = std::set<std::pair<u64, std::string>>; // the directory's number, and a name in it

    explicit Caches(Mount& mount) : mount_(mount) {}

    // How long attributes stay good after the shard has told them.
    u64 attributesLast(InodeId inode) const;
    // Seconds, for a reply to the kernel.
    double attributeTimeout(Node& node);
    double nameTimeout(const Node& node) const;
    // The kernel asks for the attributes before it uses them again.
    void forgetAttributes(Node& node);

    // The kernel keeps mapped pages, and the pages of a file with uncommitted changes, whatever others commit. A program that
    // edits the file would write their old bytes back. So this drops them if the file has another generation now.
    void follow(const NodePtr& node);

    void changed(const shard::Notice& notice);
    void missed(ShardId shard);
    // Nodes::tick() of the last notice from this shard.
    u64 lastNotice(ShardId shard) const;

    // Makes the kernel look these names up again. Null: this kernel cannot do that safely.
    std::function<Task<>(const KernelNames&)> expireNames;

private:
    void drop(Node& node, bool has_no_xattrs);
    void expire(const Name& name);
    Task<> tellKernel();
    Task<> dropOldPages(NodePtr node);

    Mount& mount_;
    std::map<ShardId, u64> lastNotice_;
    KernelNames toExpire_;
    bool telling_ = false;
};

} // namespace skua::fuse
