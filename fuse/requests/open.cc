// CREATE, OPEN. A plain create is ours alone until it is committed; O_EXCL is decided now, by the shard or under a lease.
#include <sys/stat.h>
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"
#include "fuse/privileges.h"

namespace skua::fuse {

namespace {

Task<Result<NodePtr>> createExclusively(Mount& mount, NodePtr dir, std::string name, Inherited is) {
    co_await mount.closes.earlier();
    if (mount.nodes.pending(dir->id, name)) co_return Error(Code::Exists, name);
    CO_TRY(const Attributes made, co_await mount.makeEmpty(dir->id, name, is, client::Commit::kLater));
    const NodePtr node = mount.made(dir->id, name, made, !is.acls.empty());
    shard::Open::Reply empty;
    empty.attributes = made;
    empty.inline_bytes.emplace();
    mount.contentOf(node).opened(std::move(empty));
    node->exclusive = true;
    co_return node;
}

// The commit needs the policy anyway, and write() learns the quota from it. Other errors show later.
Task<Result<>> checkRoomForAFile(Mount& mount, NodePtr dir) {
    const auto policy = co_await mount.client.metadata.policyOf(dir->id);
    if (!policy) co_return Ok{};
    const shard::Amount one{0, 1};
    co_return co_await mount.client.metadata.quotas().check(policy->quota_root, one);
}

// Who only writes, and begins with nothing, needs no pages of the kernel's: they would be copied once more, and
// push out what is read again. From then on everybody does without them, lest a page that was read while it was
// being written goes stale; so it begins only when nobody has the file open. Counted in node->handles before.
FileHandle* newHandle(Mount& mount, const NodePtr& node, const Request& request, fuse_file_info& fi, bool begins_empty) {
    auto* handle = new FileHandle();
    handle->node = node;
    handle->flags = fi.flags;
    handle->opener = request.pid();
    handle->number = ++mount.handles;
    handle->listed.emplace(mount.openFiles, handle->number, *handle);
    const bool alone = node->handles == 1 && begins_empty && (fi.flags & O_ACCMODE) == O_WRONLY;
    handle->direct = mount.directIo && (node->direct > 0 || alone);
    node->direct += handle->direct;
    node->editors += handle->edits();
    const std::optional<u64> large = mount.options.direct_read;
    handle->uncached = mount.directIo && large && !handle->writes() && node->content->size() >= *large;
    fi.direct_io = handle->direct || handle->uncached;
    fi.fh = reinterpret_cast<u64>(handle);
    return handle;
}

// The kernel did not take it.
void dropHandle(FileHandle* handle) {
    handle->node->direct -= handle->direct;
    handle->node->editors -= handle->edits();
    delete handle;
}

Task<> create(Mount& mount, Request request, u64 parent, std::string name, u32 mode, fuse_file_info fi) {
    const NodePtr dir = mount.nodes.of(parent);
    (void)mount.repeats.take(request.pid()); // what was refused has ended in a new file
    const auto in_place = co_await mount.directoryChecks.before(dir, request.pid(), name);
    if (!in_place) {
        request.fail(in_place.error());
        co_return Ok{};
    }
    auto is = co_await inherit(mount, dir, request.caller(), mode);
    const auto room = co_await checkRoomForAFile(mount, dir);
    if (!room) is = room.error();
    Result<NodePtr> made = Error(Code::NameTooLong, name);
    bool ours_alone = false;
    if (name.size() > kMaxName) {
    } else if (!is) {
        made = is.error();
    } else if (name == "/") { // O_TMPFILE
        made = co_await mount.makeNameless(dir, is->mode, is->owner);
        ours_alone = true;
    } else if (fi.flags & O_EXCL) {
        made = co_await createExclusively(mount, dir, name, *is);
    } else if (const NodePtr ours = mount.nodes.pending(dir->id, name)) { // another thread was first
        ours->lookups++;
        made = ours;
    } else {
        made = co_await mount.makeOurs(dir, name, is->mode, is->owner, fi.flags & O_TRUNC);
        ours_alone = true;
    }
    if (!made) {
        const Error why = co_await mount.directoryChecks.explain(dir, request.pid(), name, made.error());
        request.fail(why);
        co_return Ok{};
    }
    const NodePtr node = *made;
    if (ours_alone) node->xattrs = is->acls;
    node->handles++;
    FileHandle* handle = newHandle(mount, node, request, fi, true);
    fi.keep_cache = 1;
    if (request.create(mount.entryOf(*node), fi)) co_return Ok{};
    dropHandle(handle);
    mount.untake(node);
    if (ours_alone) {
        auto turn = node->lock.acquire();
        co_await turn;
        Locked locked(node);
        if (node->pending && node->handles == 1) mount.drop(node); // nobody heard of it, unless somebody opened it meanwhile
    }
    (void)co_await mount.closed(node, false);
    co_return Ok{};
}

// The file is as it is now; KEEP_CACHE if the kernel has just that.
Task<Result<>> openNow(Mount& mount, NodePtr node, int flags, pid_t caller, bool& keep) {
    keep = true;
    const std::shared_ptr<Content> content = node->content;
    if (flags & O_TRUNC) { // also one that is opened for reading, as Linux does everywhere
        CO_TRY_OK(co_await checkNames(mount, node, caller));
        const LockUser user{0, caller, true};
        CO_TRY_OK(co_await checkLocks(mount, node, user));
        co_await acquireToDiscard(node);
        Locked locked(node);
        mount.allowance.release(*node, 0);
        content->truncate(0, mount.now());
        mount.changedHere(node);
        keep = false;
        co_return Ok{};
    }
    if (node->pending || node->dropped || content->dirty()) {
        CO_TRY_OK(co_await checkNames(mount, node, caller));
        if (node->pending || node->dropped || content->noBase()) co_return Ok{};
        CO_TRY_OK(co_await mount.refreshNow(node));
        keep = node->cachedContent == node->attributes.content && node->cachedGeneration == node->attributes.generation;
        if (!keep) mount.caches.forgetAttributes(*node);
        co_return Ok{};
    }
    CO_TRY(auto reply, co_await openByName(mount, node, caller));
    if (content->dirty() || node->pending) co_return Ok{};
    const Attributes& now = reply.attributes;
    const bool other =
        node->attributes.size != now.size || node->attributes.mtime != now.mtime || node->attributes.mode != now.mode;
    mount.heardNow(node, reply.attributes);
    if (other || node->resized) mount.caches.forgetAttributes(*node); // the kernel's may end the file too early
    keep = node->cachedContent == now.content && node->cachedGeneration == now.generation;
    node->cachedContent = now.content;
    node->cachedGeneration = now.generation;
    content->opened(std::move(reply));
    co_return Ok{};
}

Task<> open(Mount& mount, Request request, NodePtr node, fuse_file_info fi) {
    // Removed, or never committed, and nobody has it open: what the kernel remembers is nobody's. It looks again.
    if (node->dropped && node->handles == 0) {
        request.fail(Error(Code::Stale));
        co_return Ok{};
    }
    node->handles++; // content stays from here on
    mount.contentOf(node);
    bool keep = false;
    auto done = co_await openNow(mount, node, fi.flags, request.pid(), keep);
    if (!done) {
        request.fail(done.error());
        (void)co_await mount.closed(node, true);
        co_return Ok{};
    }
    const bool writes = (fi.flags & O_ACCMODE) != O_RDONLY;
    if (writes) (void)co_await mount.policyFor(node);               // write() learns the quota from it
    if (const std::shared_ptr<Event> following = node->following) { // it would disturb the kernel's request for the size
        auto waiting = following->wait();
        (void)co_await waiting;
    }
    if (!keep && node->handles == 1 && (fi.flags & O_ACCMODE) != O_WRONLY) co_await mount.caches.raiseSize(node);
    if (keep) mount.accessTimes.openedWithPages(node, fi.flags);
    if (request.takesPrivileges()) (void)co_await lockAndDropPrivileges(mount, node, request.caller());
    FileHandle* handle = newHandle(mount, node, request, fi, fi.flags & O_TRUNC);
    fi.keep_cache = keep;
    if (request.open(fi)) co_return Ok{};
    dropHandle(handle);
    (void)co_await mount.closed(node, true);
    co_return Ok{};
}
} // namespace

void onCreate(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    mount.start(create(mount, Request(mount, req), parent, name, mode, *fi));
}
void onOpen(fuse_req_t req, fuse_ino_t ino, fuse_file_info* fi) {
    Mount& mount = Mount::of(req);
    mount.start(open(mount, Request(mount, req), mount.nodes.of(ino), *fi));
}

} // namespace skua::fuse
