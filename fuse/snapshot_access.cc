#include "fuse/snapshot_access.h"

#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

using client::Acl;

constexpr u32 kSearch = 1, kSearchByAll = 0111;
constexpr u32 kDeepest = 1u << 16;

// Who may use a directory.
struct Permissions {
    InodeId dir; // its real id
    u32 uid = 0, gid = 0;
    Acl acl;

    bool same(const Permissions& other) const { return uid == other.uid && gid == other.gid && acl.bytes() == other.acl.bytes(); }
};

Result<Permissions> permissionsOf(InodeId dir, const Attributes& attributes, const Result<std::string>& list) {
    if (!list && list.code() != Code::NoAttribute && list.code() != Code::NotSupported) return list.error();
    std::optional<Acl> acl = list ? Acl::parse(*list) : Acl::ofMode(attributes.mode);
    if (!acl) return Error(Code::Invalid, "the access control list is malformed");
    acl->setMode(attributes.mode);
    return Permissions{dir, attributes.uid, attributes.gid, std::move(*acl)};
}

// The directories above the entrance that not everybody could search. The client keeps the shards' answers.
Task<Result<std::vector<Permissions>>> closedAbove(Mount& mount, InodeId entrance) {
    client::Metadata& metadata = mount.client.metadata;
    std::vector<Permissions> closed;
    CO_TRY(Attributes dir, co_await metadata.inodes.getAttr(entrance));
    for (u32 depth = 0; metadata.snapshots.realOf(dir.inode) != metadata.root(); depth++) {
        if (depth == kDeepest) co_return Error(Code::Corrupt, "the parents of a directory in a snapshot do not end");
        const auto parent = co_await metadata.inodes.getAttr(dir.parent);
        if (parent.code() == Code::NotFound) break; // It is outside the volume.
        CO_TRY(dir, parent);
        Result<std::string> list = Code::NotSupported;
        if (mount.options.acl) list = co_await metadata.inodes.getXattr(dir.inode, client::kAccessAcl);
        CO_TRY(Permissions then, permissionsOf(metadata.snapshots.realOf(dir.inode), dir, list));
        if ((then.acl.modeWithoutList() & kSearchByAll) != kSearchByAll) closed.push_back(std::move(then));
    }
    co_return closed;
}

// The directory is still on the way to the entrance, with the same permissions. So the kernel has checked them.
Task<Result<bool>> stillAbove(Mount& mount, InodeId entrance, Permissions then) {
    const NodePtr node = mount.nodes.find(then.dir);
    const std::vector<NodePtr> way = mount.nodes.upFrom(mount.client.metadata.snapshots.realOf(entrance));
    if (then.dir != mount.nodes.root() && std::ranges::count(way, node) == 0) co_return false;
    CO_TRY_OK(co_await mount.vfs.attributes.refresh(node));
    const auto list = co_await getXattr(mount.vfs, node, client::kAccessAcl);
    CO_TRY(const Permissions now, permissionsOf(then.dir, node->attributes, list));
    co_return now.same(then);
}

} // namespace

bool checksCallers(const Node& node) {
    return client::isAlias(node.dir) && !client::isFrozen(node.dir) && !kernel(node).openToAll;
}

Task<Result<>> checkEntrance(Mount& mount, NodePtr entrance, vfs::Caller caller) {
    CO_TRY(const std::vector<Permissions> closed, co_await closedAbove(mount, entrance->id));
    kernel(entrance).openToAll = closed.empty();
    if (closed.empty() || caller.uid == 0) co_return Ok{};
    std::optional<std::vector<u32>> groups = callers::groupsOf(caller.pid, caller.uid);
    if (groups) groups->push_back(caller.gid);
    for (const Permissions& then : closed) {
        bool passes = groups ? then.acl.permits(caller.uid, *groups, then.uid, then.gid, kSearch)
                             : then.acl.permitsInAnyGroups(caller.uid, caller.gid, then.uid, then.gid, kSearch);
        if (!passes && !groups) { CO_TRY(passes, co_await stillAbove(mount, entrance->id, then)); }
        if (!passes) co_return Error(Code::Denied, "the caller could not reach this directory at the time of the snapshot");
    }
    co_return Ok{};
}

} // namespace skua::fuse
