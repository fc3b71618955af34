#include "fuse/mount.h"

namespace skua::fuse {

static_assert(kPlacesForLocks == vfs::LockWaits::kMostWaiting);

Mount::Mount(client::Client& c, MountOptions o) : clock(c.clock), client(c), options(std::move(o)) {
    client.metadata.snapshots.cacheUpTo(options.names_mib << 20);
}

void Mount::startBackground() {
    client.metadata.locks.setLeaseEnds([this](InodeId inode) { return unlocking.leaseEnds(inode); });
    vfs.startBackground();
}

fuse_entry_param Mount::entryOf(Node& node) {
    fuse_entry_param e{};
    e.ino = node.ino;
    e.attr = sizes.statOf(node);
    e.attr_timeout = caches.attributeTimeout(node);
    e.entry_timeout = caches.nameTimeout(node);
    nodeLimit.grown();
    return e;
}

Task<> Mount::dropPagesOf(u64 ino) {
    if (notifier) (void)co_await notifier->dropPages(ino);
}

void Mount::changesDiscarded(const NodePtr& node) {
    bytesChanged(*node); // the kernel's pages show them, too
    start(dropPagesOf(node->ino));
}

void Mount::committedWhole(Node& node) {
    kernel(node).resized = false; // the kernel has written these bytes itself
    kernel(node).cachedContent = node.uses.direct() ? ContentId() : node.attributes.content;
    kernel(node).cachedGeneration = node.attributes.generation;
}

// The kernel's pages are right if nobody else's change came in between.
void Mount::committedEdit(const NodePtr& node, const Attributes& before) {
    const Attributes& now = node->attributes;
    if (kernel(node).shows(before) && now.content == before.content && now.generation.value == before.generation.value + 1) {
        kernel(node).cachedGeneration = now.generation;
        kernel(node).resized = false;
    } else if (!node->locks) {
        caches.follow(node);
    }
}

bool Mount::opened(Node& node, bool anew, bool differs) {
    const bool keep = kernel(node).shows(node.attributes);
    if (anew ? differs || kernel(node).resized : !keep) caches.forgetAttributes(node); // the kernel's may end the file too early
    if (anew) kernel(node).show(node.attributes);
    return keep;
}

Task<Result<>> Mount::locked(NodePtr node, Attributes now, bool everything) {
    const bool other = !kernel(node).shows(now);
    CO_TRY_OK(co_await caches.showAnew(node, now));
    if (other) caches.forgetAttributes(*node); // no notice disturbs the request for the new size
    if (everything) co_await caches.catchUp(node);
    co_return Ok{};
}

Remover Mount::remover(client::Client&, pid_t pid) {
    constexpr u64 kRememberProcess = 100 * kMillisecond; // `rm -r` should not cost two reads of /proc for each name
    if (lastRemover_.thread != pid || clock.now().value - removerSeenAt_.value > kRememberProcess) {
        removerSeenAt_ = clock.now();
        lastRemover_ = callers::processOf(pid);
    }
    return lastRemover_.program.empty() ? Remover{} : client.metadata.names.remover(lastRemover_.pid, lastRemover_.program);
}

} // namespace skua::fuse
