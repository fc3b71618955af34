#include "client/vfs/names.h"

#include <stdio.h>
#include "client/vfs/name_checks.h"
#include "client/vfs/paths/path_error.h"
#include "client/vfs/vfs.h"
#include "client/vfs/whiteout.h"

namespace skua::vfs {

namespace {

Task<Result<>> publishIfOurs(Vfs& vfs, InodeId dir, std::string name) {
    // With durable=fsync, close() has not told the program that the commit failed. The file must not replace a good one.
    if (const NodePtr known = vfs.nodes.hinted(dir, name)) { CO_TRY_OK(known->errors.complete()); }
    const NodePtr ours = vfs.nodes.pending(dir, name);
    if (!ours) co_return Ok{};
    auto done = co_await vfs.commits.publish(ours);
    if (!done) ours->errors.setTold(true);
    co_return done;
}

Task<Result<>> moveName(Vfs& vfs, Move n) {
    auto& metadata = vfs.client.metadata;
    CO_TRY_OK(co_await publishIfOurs(vfs, n.from_dir->id, n.from));
    client::RenameFlags flags;
    flags.no_replace = n.flags & RENAME_NOREPLACE;
    flags.exchange = n.flags & RENAME_EXCHANGE;
    if (flags.exchange) { CO_TRY_OK(co_await publishIfOurs(vfs, n.to_dir->id, n.to)); }
    // A name of ours that is replaced must not be committed meanwhile.
    const NodePtr ours = vfs.nodes.pending(n.to_dir->id, n.to);
    if (ours && flags.no_replace) co_return Error(Code::Exists, n.to);
    std::optional<Locked> locked;
    if (ours) {
        co_await acquireToDiscard(ours);
        locked.emplace(ours);
    }
    const NodePtr moved = vfs.nodes.hinted(n.from_dir->id, n.from), known = vfs.nodes.hinted(n.to_dir->id, n.to);
    const NodePtr replaced = known && !known->pending() ? known : nullptr;
    if (replaced && replaced->directory() && !flags.exchange && vfs.nodes.anyPendingIn(replaced->id))
        co_return Error(Code::NotEmpty, n.to);
    if (replaced && replaced->directory()) co_await vfs.directoryHolds.settle(replaced->id);
    flags.hold = replaced && replaced->uses.handles() > 0;
    InodeId expected = moved ? moved->id : InodeId{};
    auto done = co_await metadata.names.rename(n.from_dir->id, n.from, n.to_dir->id, n.to, expected, flags);
    if (done.code() == Code::NotFound && moved) { // the hint was out of date
        expected = InodeId{};
        done = co_await metadata.names.rename(n.from_dir->id, n.from, n.to_dir->id, n.to, expected, flags);
    }
    vfs.attributes.changed(n.from_dir);
    vfs.attributes.changed(n.to_dir);
    if (!done) co_return done.error();
    if (ours && ours->pending()) vfs.names.drop(ours);
    if (!done->none())
        if (const NodePtr gone = vfs.nodes.find(*done)) vfs.names.removed(gone);
    if (flags.exchange) vfs.nodes.unhint(n.to_dir->id, n.to);
    // The front end does the same. If this is another file by now, its names are checked before it is used.
    if (moved && vfs.nodes.hinted(n.from_dir->id, n.from) == moved) {
        vfs.nodes.unhint(n.from_dir->id, n.from);
        vfs.nodes.hint(moved, n.to_dir->id, n.to);
        vfs.attributes.changed(moved);
    }
    if (flags.exchange && replaced) {
        vfs.nodes.hint(replaced, n.from_dir->id, n.from);
        vfs.attributes.changed(replaced);
    }
    co_return Ok{};
}

Task<Result<>> moveLeavingWhiteout(Vfs& vfs, Move names) {
    Whiteout whiteout(vfs, names.from_dir, names.from);
    names.flags &= ~static_cast<unsigned>(RENAME_WHITEOUT);
    CO_TRY_OK(co_await publishIfOurs(vfs, names.from_dir->id, names.from));
    CO_TRY_OK(co_await whiteout.prepare(names.to_dir, names.to, names.from, names.flags));
    auto moved = co_await moveName(vfs, std::move(names));
    co_return co_await whiteout.finish(moved);
}

} // namespace

Task<Result<NodePtr>> Names::lookup(NodePtr dir, std::string name) {
    Nodes& nodes = vfs_.nodes;
    NodePtr node = nodes.pending(dir->id, name);
    if (!node) {
        const u64 before = nodes.tick();
        const auto found = co_await vfs_.client.metadata.inodes.lookup(dir->id, name);
        node = nodes.pending(dir->id, name);
        if (!node) {
            CO_TRY_OK(found);
            // What was changed here meanwhile is newer than what we heard.
            const NodePtr known = nodes.find(found->inode);
            const bool newer = known && known->changed > before;
            const Attributes attributes = newer ? known->attributes : found->attributes;
            node = nodes.looked(found->inode, attributes, dir->id, name);
            if (!newer) node->heardAt = vfs_.clock.now().value;
            co_return node;
        }
    }
    node->uses.lookedUp();
    co_return node;
}

Task<Result<NodePtr>> Names::make(const Call& call, NodePtr dir, NewName wanted) {
    co_await vfs_.closes.earlier();
    CO_TRY(const Inherited is, co_await inherit(vfs_, dir, call.caller(), wanted.mode));
    if (vfs_.nodes.pending(dir->id, wanted.name)) co_return Error(Code::Exists, wanted.name);
    client::Metadata& metadata = vfs_.client.metadata;
    const u32 type = wanted.mode & S_IFMT;
    Attributes made;
    if (type == S_IFREG || type == 0) {
        CO_TRY(made, co_await makeEmpty(dir->id, wanted.name, is, client::Commit::kNow));
    } else if (type == S_IFLNK) {
        CO_TRY(made, co_await metadata.names.symlink(dir->id, wanted.name, wanted.target, is.owner));
    } else if (type == S_IFDIR) {
        CO_TRY(made, co_await metadata.names.mkdir(dir->id, wanted.name, is.modeAtFirst(), is.owner));
        dir->attributes.nlink++;
    } else {
        CO_TRY(made, co_await metadata.names.makeNode(dir->id, wanted.name, type | is.modeAtFirst(), wanted.device, is.owner));
    }
    Result<Attributes> complete = made;
    if (!made.inode.isFile()) complete = co_await client::passOn(metadata, is, made);
    if (complete) co_return this->made(dir->id, wanted.name, *complete, !is.acls.empty());
    if (type == S_IFDIR) (void)co_await metadata.names.rmdir(dir->id, wanted.name);
    else (void)co_await metadata.names.unlink(dir->id, wanted.name, made.inode);
    vfs_.attributes.changed(dir);
    co_return complete.error();
}

Task<Result<NodePtr>> Names::link(Call& call, NodePtr node, NodePtr dir, std::string name) {
    CO_TRY_OK(co_await vfs_.closes.earlierSucceeded());
    CO_TRY_OK(node->errors.complete());
    if (vfs_.nodes.pending(dir->id, name)) co_return Error(Code::Exists, name);
    if (node->nameless()) {
        CO_TRY_OK(co_await giveName(node, dir->id, name));
    } else {
        if (node->pending()) { // a name of ours becomes everybody's first
            const auto done = co_await vfs_.commits.publish(node);
            if (!done) node->errors.setTold(true);
            CO_TRY_OK(done);
        }
        if (node->dropped()) co_return Error(Code::NotFound, node->name);
        CO_TRY_OK(co_await checkNames(vfs_, call, node, name));
        CO_TRY(const Attributes now, co_await vfs_.client.metadata.names.link(node->id, dir->id, name));
        vfs_.nodes.heard(*node, now);
        vfs_.attributes.changed(node);
        vfs_.attributes.changed(dir);
    }
    node->uses.lookedUp();
    vfs_.nodes.hint(node, dir->id, name);
    co_return node;
}

Task<Result<std::string>> Names::readLink(NodePtr node) {
    if (node->id.isFile() || node->directory()) co_return client::pathError(Code::Invalid, node->name + " is not a symlink");
    auto target = co_await vfs_.client.metadata.inodes.readLink(node->id);
    if (target) vfs_.accessTimes.read(node);
    co_return target;
}

Task<Result<>> Names::unlink(const Call& call, NodePtr dir, std::string name) {
    if (const NodePtr ours = vfs_.nodes.pending(dir->id, name)) {
        co_await acquireToDiscard(ours);
        Locked locked(ours);
        if (ours->pending()) drop(ours);
        if (ours->dropped()) { // else it was committed while we waited
            co_await vfs_.directoryHolds.settle(dir->id);
            co_return Ok{};
        }
    }
    CO_TRY_OK(co_await vfs_.closes.earlierSucceeded()); // this may be the original of a copy
    const NodePtr known = vfs_.nodes.hinted(dir->id, name);
    const bool hold = known && known->uses.handles() > 0;
    const InodeId whatever;
    const Remover remover = vfs_.front.remover(vfs_.client, call.pid());
    auto gone = co_await vfs_.client.metadata.names.unlink(dir->id, name, whatever, hold, remover);
    // A front end may ask for the attributes of the directory before the next unlink. Under a lease, the reply has no time.
    if (gone && gone->until != Wall{}) vfs_.attributes.newIn(dir->id, gone->until);
    else vfs_.attributes.changed(dir);
    CO_TRY_OK(gone);
    vfs_.nodes.unhint(dir->id, name);
    if (const NodePtr node = vfs_.nodes.find(gone->inode)) removed(node);
    co_return Ok{};
}

Task<Result<>> Names::rmdir(const Call& call, NodePtr dir, std::string name) {
    co_await vfs_.closes.earlier();
    NodePtr victim = vfs_.nodes.hinted(dir->id, name);
    if (!victim || !victim->directory()) {
        CO_TRY(const client::Entry found, co_await vfs_.client.metadata.inodes.lookup(dir->id, name));
        victim = vfs_.nodes.find(found.inode);
    }
    if (victim && vfs_.nodes.anyPendingIn(victim->id)) co_return Error(Code::NotEmpty, name);
    if (victim) co_await vfs_.directoryHolds.settle(victim->id);
    if (victim) { CO_TRY_OK(co_await vfs_.client.metadata.leases.beforeRemoving(dir->id, victim->id)); }
    const Remover remover = vfs_.front.remover(vfs_.client, call.pid());
    auto done = co_await vfs_.client.metadata.names.rmdir(dir->id, name, remover);
    vfs_.attributes.changed(dir);
    if (!done) co_return done.error();
    if (victim) {
        victim->attributes.nlink = 0;
        vfs_.attributes.changed(victim);
        vfs_.nodes.unhint(victim);
    }
    co_return Ok{};
}

Task<Result<>> Names::rename(Move move) {
    return move.flags & RENAME_WHITEOUT ? moveLeavingWhiteout(vfs_, std::move(move)) : moveName(vfs_, std::move(move));
}

Task<Result<>> Names::sync(NodePtr dir) {
    co_await vfs_.closes.earlier();
    Result<> first = Ok{};
    for (const NodePtr& node : vfs_.nodes.pendingIn(dir->id)) {
        if (!node->pending()) continue;
        auto done = co_await vfs_.commits.publish(node);
        if (!done && first) first = done;
    }
    auto settled = co_await vfs_.client.metadata.leases.settle(dir->id.shard());
    CO_TRY_OK(dir->errors.takeLoss());
    co_return first ? settled : first;
}

NodePtr Names::made(InodeId dir, const std::string& name, const Attributes& attributes, bool has_acls) {
    NodePtr node = vfs_.nodes.looked(attributes.inode, attributes, dir, name);
    vfs_.attributes.changed(node);
    if (node->directory()) vfs_.attributes.changedDir(dir);
    else vfs_.attributes.newIn(dir, attributes.birth);
    // If the coordinator has made it, its shard does not know that this client has seen it.
    if (node->directory() && !(node->id.counter() & InodeId::kByShard)) return node;
    node->heardAt = vfs_.clock.now().value;
    if (!has_acls) node->bareUntil = node->heardAt + static_cast<u64>(vfs_.options.attr_timeout * kSecond);
    return node;
}

Task<Result<NodePtr>> Names::makeOurs(NodePtr dir, std::string name, u32 mode, client::Owner owner, bool truncating) {
    CO_TRY(client::NewId id, co_await vfs_.client.metadata.reservations.take(dir->id.shard()));
    if (const NodePtr first = vfs_.nodes.pending(dir->id, name)) { // Another call has made it meanwhile.
        first->uses.lookedUp();
        co_return first;
    }
    const NodePtr node = newFile(std::move(id), mode, owner, true);
    vfs_.nodes.hint(node, dir->id, name);
    node->draft.truncating = truncating;
    node->draft.above = vfs_.nodes.upFrom(dir->id);
    vfs_.nodes.addPending(node);
    vfs_.directoryHolds.created(node);
    vfs_.attributes.changedHere(dir);
    co_return node;
}

Task<Result<NodePtr>> Names::makeNameless(NodePtr dir, u32 mode, client::Owner owner) {
    CO_TRY(client::NewId id, co_await vfs_.client.metadata.reservations.take(dir->id.shard()));
    const NodePtr node = newFile(std::move(id), mode, owner, false);
    node->dir = dir->id; // whose policy it has
    node->name = "(a file without a name)";
    co_return node;
}

NodePtr Names::newFile(client::NewId id, u32 mode, client::Owner owner, bool named) {
    const NodePtr node = vfs_.nodes.of(vfs_.nodes.inoOf(id.inode(InodeType::kFile)));
    node->uses.lookedUp();
    node->create(std::move(id), named);
    if (const auto& limits = vfs_.client.metadata.limits(); limits && limits->squash) {
        owner = {limits->squash->uid, limits->squash->gid};
        mode &= ~shard::kSetId; // as the kernel drops a bit that the creator may not set
    }
    Attributes& a = node->attributes;
    a.mode = S_IFREG | mode;
    a.uid = owner.uid;
    a.gid = owner.gid;
    a.nlink = named ? 1 : 0;
    a.atime = a.mtime = a.ctime = a.birth = vfs_.now();
    vfs_.commits.contentOf(node);
    vfs_.attributes.changed(node);
    return node;
}

Task<Result<>> Names::giveName(NodePtr node, InodeId dir, std::string name) {
    Locked locked = co_await lock(node);
    if (node->dropped()) co_return Error(Code::NotFound, "the file was closed before it got a name");
    if (!node->nameless()) co_return Error(Code::Conflict, "another thread gives it a name at the same time");
    if (dir.shard() != node->dir.shard()) node->restartUpload(); // It has ids of the other shard.
    node->dir = dir;
    node->name = std::move(name);
    node->beginLink();
    node->attributes.nlink = 1;
    vfs_.nodes.addPending(node);
    auto done = co_await vfs_.commits.publishLocked(node);
    if (done) {
        locked.unlock();
        co_await handOverLocks(vfs_, node);
        co_return Ok{};
    }
    vfs_.nodes.removeName(node);
    node->failLink();
    node->attributes.nlink = 0;
    node->errors.forgetFailure();
    co_return done;
}

Task<Result<Attributes>> Names::makeEmpty(InodeId dir, std::string name, Inherited is, client::Commit when) {
    for (int attempt = 0;; attempt++) {
        CO_TRY(const client::NewId id, co_await vfs_.client.metadata.reservations.take(dir.shard()));
        shard::CommitFile request;
        request.dir = dir;
        request.name = name;
        request.reservation = id.reservation();
        request.inode = id.inode(InodeType::kFile);
        request.mode = is.mode;
        request.uid = is.owner.uid;
        request.gid = is.owner.gid;
        request.xattrs = client::rowsOf(is.acls);
        request.content.content = id.content();
        request.content.inline_bytes.emplace();
        if (vfs_.givesTimes()) request.birth = request.atime = request.mtime = request.ctime = vfs_.now();
        auto reply = co_await vfs_.client.metadata.contents.commitFile(std::move(request), when);
        if (reply) vfs_.attributes.newIn(dir, reply->timeOfDirectory());
        if (reply) co_return reply->attributes;
        if (reply.code() != Code::Expired || attempt > 0) co_return reply.error();
        vfs_.client.metadata.reservations.drop(dir.shard(), id.reservation());
    }
}

void Names::removed(const NodePtr& node) {
    vfs_.client.spaceWait.fileRemoved();
    if (node->attributes.nlink > 0) node->attributes.nlink--;
    vfs_.attributes.changed(node);
    if (node->attributes.nlink > 0) return;
    vfs_.space.releaseIfRemoved(*node);
    vfs_.nodes.unhint(node);
    if (node->uses.handles() > 0 && !node->holdDue) node->holdDue = 0; // The request that removed it has held it.
}

void Names::drop(const NodePtr& node) {
    node->drop();
    vfs_.nodes.removeName(node);
    vfs_.nodes.unhint(node);
    vfs_.directoryHolds.left(node->dir);
    vfs_.attributes.changedDir(node->dir);
    vfs_.attributes.changed(node);
    node->attributes.nlink = 0;
    if (node->content) node->content->resetStream();
    vfs_.nodes.release(node);
}

} // namespace skua::vfs
