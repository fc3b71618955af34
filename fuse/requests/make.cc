// MKDIR, SYMLINK, MKNOD, LINK: new names that the servers make at once, and READLINK.
#include <sys/stat.h>
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

struct Wanted {
    std::string name;
    u32 mode = 0; // with the type
    u64 device = 0;
    std::string target; // of a symlink
};

Task<Result<NodePtr>> makeAtServers(Mount& mount, NodePtr dir, Wanted wanted, Caller caller) {
    co_await mount.closes.earlier();
    CO_TRY(const Inherited is, co_await inherit(mount, dir, caller, wanted.mode));
    if (mount.nodes.pending(dir->id, wanted.name)) co_return Error(Code::Exists, wanted.name);
    client::Metadata& metadata = mount.client.metadata;
    const u32 type = wanted.mode & S_IFMT;
    Attributes made;
    if (type == S_IFREG || type == 0) {
        CO_TRY(made, co_await mount.makeEmpty(dir->id, wanted.name, is, client::Commit::kNow));
    } else if (type == S_IFLNK) {
        CO_TRY(made, co_await metadata.symlink(dir->id, wanted.name, wanted.target, is.owner));
    } else if (type == S_IFDIR) {
        CO_TRY(made, co_await metadata.mkdir(dir->id, wanted.name, is.modeAtFirst(), is.owner));
        dir->attributes.nlink++;
    } else {
        CO_TRY(made, co_await metadata.makeNode(dir->id, wanted.name, type | is.modeAtFirst(), wanted.device, is.owner));
    }
    Result<Attributes> complete = made;
    if (!made.inode.isFile()) complete = co_await passOn(mount, is, made);
    if (complete) co_return mount.made(dir->id, wanted.name, *complete, !is.acls.empty());
    if (type == S_IFDIR) (void)co_await metadata.rmdir(dir->id, wanted.name);
    else (void)co_await metadata.unlink(dir->id, wanted.name, made.inode);
    mount.changed(dir);
    co_return complete.error();
}

Task<> makeName(Mount& mount, Request request, u64 parent, Wanted wanted) {
    const NodePtr dir = mount.nodes.of(parent);
    // The kernel does not repeat bind() after ESTALE.
    const bool repeatable = !S_ISSOCK(wanted.mode);
    Result<> in_place = Ok{};
    if (repeatable) in_place = co_await mount.directoryChecks.before(dir, request.pid(), wanted.name);
    if (!in_place) {
        request.fail(in_place.error());
        co_return Ok{};
    }
    auto made = co_await makeAtServers(mount, dir, wanted, request.caller());
    if (!made && repeatable) made = co_await mount.directoryChecks.explain(dir, request.pid(), wanted.name, made.error());
    if (!made) request.fail(made.error());
    else if (!request.entry(mount.entryOf(**made))) mount.untake(*made);
    co_return Ok{};
}

Task<> link(Mount& mount, Request request, NodePtr node, u64 parent, std::string name) {
    const auto written = co_await mount.closes.earlierSucceeded();
    if (!written || node->incomplete.code != Code::Ok) {
        request.fail(written ? node->incomplete : written.error());
        co_return Ok{};
    }
    const NodePtr dir = mount.nodes.of(parent);
    const auto in_place = co_await mount.directoryChecks.before(dir, request.pid(), name);
    if (!in_place) {
        // The kernel repeats the request only once, so this refusal must also stand for the file's own names.
        if (in_place.code() == Code::Stale) mount.linkRepeats.refused(request.pid(), name);
        request.fail(in_place.error());
        co_return Ok{};
    }
    if (mount.nodes.pending(dir->id, name)) {
        request.fail(EEXIST);
        co_return Ok{};
    }
    if (node->nameless) {
        auto named = co_await mount.giveName(node, dir->id, name);
        if (!named) {
            request.fail(named.error());
            co_return Ok{};
        }
        node->lookups++;
        mount.nodes.hint(node, dir->id, name);
        if (!request.entry(mount.entryOf(*node))) mount.untake(node);
        co_return Ok{};
    }
    if (node->pending) { // a name of ours becomes everybody's first
        auto done = co_await mount.publish(node);
        if (!done) {
            node->told = true;
            request.fail(done.error());
            co_return Ok{};
        }
    }
    if (node->dropped) {
        request.fail(ENOENT);
        co_return Ok{};
    }
    auto named = co_await checkNamesToLink(mount, node, request.pid(), name);
    if (!named) {
        request.fail(named.error());
        co_return Ok{};
    }
    auto made = co_await mount.client.metadata.link(node->id, dir->id, name);
    if (!made) {
        const Error why = co_await mount.directoryChecks.explain(dir, request.pid(), name, made.error());
        request.fail(why);
        co_return Ok{};
    }
    node->heard(*made);
    node->lookups++;
    mount.nodes.hint(node, dir->id, name);
    mount.changed(node);
    mount.changed(dir);
    if (!request.entry(mount.entryOf(*node))) mount.untake(node);
    co_return Ok{};
}

Task<> readlink(Mount& mount, Request request, NodePtr node) {
    auto target = co_await mount.client.metadata.readLink(node->id);
    if (!target) request.fail(target.error());
    else request.link(*target);
    if (target) mount.accessTimes.read(node);
    co_return Ok{};
}
} // namespace

void onMkdir(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode) {
    Mount& mount = Mount::of(req);
    mount.start(makeName(mount, Request(mount, req), parent, {name, S_IFDIR | mode, 0, {}}));
}
void onSymlink(fuse_req_t req, const char* target, fuse_ino_t parent, const char* name) {
    Mount& mount = Mount::of(req);
    mount.start(makeName(mount, Request(mount, req), parent, {name, S_IFLNK, 0, target}));
}
void onMknod(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, dev_t device) {
    Mount& mount = Mount::of(req);
    mount.start(makeName(mount, Request(mount, req), parent, {name, mode, device, {}}));
}
void onLink(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char* name) {
    Mount& mount = Mount::of(req);
    mount.start(link(mount, Request(mount, req), mount.nodes.of(ino), parent, name));
}
void onReadlink(fuse_req_t req, fuse_ino_t ino) {
    Mount& mount = Mount::of(req);
    mount.start(readlink(mount, Request(mount, req), mount.nodes.of(ino)));
}

} // namespace skua::fuse
