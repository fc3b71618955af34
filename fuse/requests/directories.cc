// OPENDIR, READDIR, READDIRPLUS, RELEASEDIR, FSYNCDIR.
//
// Listings bring attributes. With bare names, each later stat would wait for a round trip, or lookups would be answered from an
// old listing, which would make O_EXCL inexact.
#include "client/vfs/listing.h"
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

using vfs::Listing;

Listing* listingOf(const fuse_file_info* fi) { return reinterpret_cast<Listing*>(fi->fh); }

u32 typeOf(InodeId inode, const std::optional<Attributes>& attributes) {
    if (attributes) return attributes->mode & S_IFMT;
    return inode.isDirectory() ? S_IFDIR : inode.isFile() ? S_IFREG : 0;
}

// The listing lives until RELEASEDIR, which the kernel sends when this was answered. If the caller was told EINTR,
// Listing::close() waits for the read.
Task<Result<>> readdir(Mount& mount, Request& request, Listing* listing, u64 offset, std::size_t size, bool plus) {
    std::string out;
    out.reserve(size);
    const Listing::Visit add = [&](const Listing::Item& item, u64 next) {
        const char* name = item.name.c_str();
        const std::size_t n = plus ? fuse_add_direntry_plus(request.raw(), nullptr, 0, name, nullptr, 0)
                                   : fuse_add_direntry(request.raw(), nullptr, 0, name, nullptr, 0);
        if (n > size - out.size()) return false;
        const NodePtr known = mount.nodes.find(item.inode);
        const NodePtr taken = plus && (known || mount.nodeLimit.admitsListed()) ? listing->take(item) : nullptr;
        fuse_entry_param e{}; // without a node it is but a name to the kernel
        e.attr.st_ino = mount.client.metadata.snapshots.shownNumber(known ? known->ino : mount.nodes.inoOf(item.inode));
        e.attr.st_mode = typeOf(item.inode, item.attributes);
        if (taken) e = mount.entryOf(*taken);
        out.resize(out.size() + n);
        char* at = out.data() + out.size() - n;
        if (plus) fuse_add_direntry_plus(request.raw(), at, n, name, &e, static_cast<off_t>(next));
        else fuse_add_direntry(request.raw(), at, n, name, &e.attr, static_cast<off_t>(next));
        return true;
    };
    CO_TRY_OK(co_await listing->read(offset, plus, add));
    request.bytes(out);
    co_return Ok{};
}

Task<> closeListing(std::unique_ptr<Listing> listing) { co_await listing->close(); }

Task<Result<>> fsyncdir(Mount& mount, Request&, NodePtr dir) { return mount.vfs.names.sync(std::move(dir)); }

void onOpendir(fuse_req_t req, fuse_ino_t ino, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    auto* listing = new Listing(mount.vfs, mount.nodes.of(ino));
    fi->fh = reinterpret_cast<u64>(listing);
    if (!Request(mount, req).reply(fuse_reply_open, fi)) mount.start(closeListing(std::unique_ptr<Listing>(listing)));
}

void onReleasedir(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    std::unique_ptr<Listing> listing(listingOf(fi));
    mount.vfs.accessTimes.closed(listing->node(), fi->flags);
    Request(mount, req).ok(); // nobody waits for it, while a listing whose caller is gone may still wait for its shard
    mount.start(closeListing(std::move(listing)));
}

} // namespace

void addDirectoryRequests(fuse_lowlevel_ops& ops) {
    ops.opendir = onOpendir;
    ops.readdir = [](fuse_req_t req, fuse_ino_t, size_t size, off_t offset, fuse_file_info* fi) {
        serve(req, readdir, listingOf(fi), static_cast<u64>(offset), size, false);
    };
    ops.readdirplus = [](fuse_req_t req, fuse_ino_t, size_t size, off_t offset, fuse_file_info* fi) {
        serve(req, readdir, listingOf(fi), static_cast<u64>(offset), size, true);
    };
    ops.releasedir = onReleasedir;
    ops.fsyncdir = [](fuse_req_t req, fuse_ino_t, int, fuse_file_info* fi) { serve(req, fsyncdir, listingOf(fi)->node()); };
}

} // namespace skua::fuse
