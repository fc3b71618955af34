// UNLINK, RMDIR. A name that only this mount sees is simply dropped; an open file stays readable.
#include "fuse/kernel/operations.h"
#include "fuse/kernel/removers.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<> unlink(Mount& mount, Request request, u64 parent, std::string name) {
    const NodePtr dir = mount.nodes.of(parent);
    if (const NodePtr ours = mount.nodes.pending(dir->id, name)) {
        co_await acquireToDiscard(ours);
        Locked locked(ours);
        if (ours->pending) mount.drop(ours);
        if (ours->dropped) { // else it was committed while we waited
            co_await mount.directoryHolds.settle(dir->id);
            request.ok();
            co_return Ok{};
        }
    }
    const auto copied = co_await mount.closes.earlierSucceeded(); // this may be the original of a copy
    if (!copied) {
        request.fail(copied.error());
        co_return Ok{};
    }
    const NodePtr known = mount.nodes.hinted(dir->id, name);
    const bool hold = known && known->handles > 0;
    const InodeId whatever;
    const Remover remover = removerOf(mount.client, request.pid());
    auto gone = co_await mount.client.metadata.unlinkEntry(dir->id, name, whatever, hold, remover);
    // The kernel asks for the attributes of the directory before the next unlink. Under a lease, the reply has no time.
    if (gone && gone->until != Wall{}) mount.newIn(dir->id, gone->until);
    else mount.changed(dir);
    if (gone) {
        mount.nodes.unhint(dir->id, name);
        if (const NodePtr node = mount.nodes.find(gone->inode)) mount.removed(node);
        request.ok();
    } else {
        request.fail(gone.error());
    }
    co_return Ok{};
}

Task<> rmdir(Mount& mount, Request request, u64 parent, std::string name) {
    const NodePtr dir = mount.nodes.of(parent);
    co_await mount.closes.earlier();
    NodePtr victim = mount.nodes.hinted(dir->id, name);
    if (!victim || !victim->directory()) {
        auto found = co_await mount.client.metadata.lookup(dir->id, name);
        if (!found) {
            request.fail(found.error());
            co_return Ok{};
        }
        victim = mount.nodes.find(found->inode);
    }
    if (victim && mount.nodes.anyPendingIn(victim->id)) {
        request.fail(ENOTEMPTY);
        co_return Ok{};
    }
    if (victim) co_await mount.directoryHolds.settle(victim->id);
    client::Leases& leases = mount.client.metadata.leases();
    if (victim && !leases.holds(dir->id)) leases.letGo(victim->id); // faster than a recall
    const Remover remover = removerOf(mount.client, request.pid());
    auto done = co_await mount.client.metadata.rmdir(dir->id, name, remover);
    mount.changed(dir);
    if (!done) {
        request.fail(done.error());
        co_return Ok{};
    }
    if (victim) {
        victim->attributes.nlink = 0;
        mount.changed(victim);
        mount.nodes.unhint(victim);
    }
    request.ok();
    co_return Ok{};
}
} // namespace

void onUnlink(fuse_req_t req, fuse_ino_t parent, const char* name) {
    Mount& mount = Mount::of(req);
    mount.start(unlink(mount, Request(mount, req), parent, name));
}
void onRmdir(fuse_req_t req, fuse_ino_t parent, const char* name) {
    Mount& mount = Mount::of(req);
    mount.start(rmdir(mount, Request(mount, req), parent, name));
}

} // namespace skua::fuse
