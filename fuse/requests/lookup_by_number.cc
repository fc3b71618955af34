// LOOKUP of "." and "..": file handles (NFS exports, open_by_handle_at) name an inode by its number, which is its InodeId. It
// may be one that the kernel, or this mount, has never seen by name.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<Attributes>> find(Mount& mount, NodePtr node, bool parent) {
    if (!node->id.wellFormed() && !client::isAlias(node->id)) co_return Error(Code::Stale, "no inode has this number");
    auto found = co_await mount.client.metadata.getAttr(node->id);
    if (found && parent && node->id != mount.nodes.root()) {
        if (found->parent.none()) co_return Error(Code::Stale, "only a directory knows its parent");
        found = co_await mount.client.metadata.getAttr(found->parent);
    }
    // Removed, though kept as a past version: a name is needed for that one.
    if (found.code() == Code::NotFound || (found && found->nlink == 0 && node->uses.handles() == 0))
        co_return Error(Code::Stale, "the file was removed");
    co_return found;
}

Task<> lookup(Mount& mount, Request request, NodePtr node, bool parent) {
    const u64 before = mount.nodes.tick();
    if (!node->pending() || parent) {
        auto found = co_await find(mount, node, parent);
        if (!found) {
            request.fail(found.error());
            mount.nodes.release(node);
            co_return Ok{};
        }
        const NodePtr from = node;
        node = mount.nodes.of(mount.nodes.inoOf(found->inode));
        mount.nodes.release(from);
        if (!node->pending() && node->changed < before) mount.vfs.attributes.heardNow(node, *found);
    }
    node->uses.lookedUp();
    request.entry(node);
    co_return Ok{};
}

} // namespace

void onLookupByNumber(fuse_req_t req, fuse_ino_t ino, bool parent) {
    Mount& mount = Mount::of(req);
    mount.start(lookup(mount, Request(mount, req), mount.nodes.of(ino), parent));
}

} // namespace skua::fuse
