// LOOKUP, FORGET: what a name is, and that the kernel remembers it.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> lookup(Mount& mount, Request& request, u64 parent, std::string name) {
    const auto found = co_await mount.vfs.names.lookup(mount.nodes.of(parent), std::move(name));
    if (!found) (void)mount.repeats.take(request.pid()); // nothing is there to repeat it on
    if (found.code() == Code::NotFound && mount.options.negative_timeout > 0) {
        fuse_entry_param none{};
        none.entry_timeout = mount.options.negative_timeout;
        request.reply(fuse_reply_entry, &none);
    }
    CO_TRY_OK(found);
    request.entry(*found);
    co_return Ok{};
}

// File handles (NFS exports, open_by_handle_at) name an inode by its number, which is its InodeId. It may be one that the kernel,
// or this mount, has never seen by name. The kernel then looks up "." or "..".
Task<Result<Attributes>> attributesByNumber(Mount& mount, NodePtr node, bool parent) {
    if (!node->id.wellFormed() && !client::isAlias(node->id)) co_return Error(Code::Stale, "no inode has this number");
    auto found = co_await mount.client.metadata.inodes.getAttr(node->id);
    if (found && parent && node->id != mount.nodes.root()) {
        if (found->parent.none()) co_return Error(Code::Stale, "only a directory knows its parent");
        found = co_await mount.client.metadata.inodes.getAttr(found->parent);
    }
    // Removed, though kept as a past version: a name is needed for that one.
    if (found.code() == Code::NotFound || (found && found->nlink == 0 && node->uses.handles() == 0))
        co_return Error(Code::Stale, "the file was removed");
    co_return found;
}

Task<Result<>> lookupByNumber(Mount& mount, Request& request, u64 ino, bool parent) {
    NodePtr node = mount.nodes.of(ino);
    const u64 before = mount.nodes.tick();
    if (!node->pending() || parent) {
        auto found = co_await attributesByNumber(mount, node, parent);
        if (!found) {
            mount.nodes.release(node);
            co_return found.error();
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

void onLookup(fuse_req_t req, fuse_ino_t parent, const char* name) {
    if (name == std::string_view(".") || name == std::string_view(".."))
        return serve(req, lookupByNumber, parent, name[1] == '.');
    Mount::of(req).nodeLimit.lookedUp();
    serve(req, lookup, parent, name);
}

void onForget(fuse_req_t req, fuse_ino_t ino, uint64_t lookups) {
    Mount::of(req).nodes.forget(ino, lookups);
    fuse_reply_none(req);
}

void onForgetMany(fuse_req_t req, size_t count, fuse_forget_data* which) {
    for (size_t i = 0; i < count; i++) Mount::of(req).nodes.forget(which[i].ino, which[i].nlookup);
    fuse_reply_none(req);
}

} // namespace

void addLookupRequests(fuse_lowlevel_ops& ops) {
    ops.lookup = onLookup;
    ops.forget = onForget;
    ops.forget_multi = onForgetMany;
}

} // namespace skua::fuse
