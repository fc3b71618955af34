#include "client/vfs/file.h"

#include "client/vfs/locks/waiting.h"
#include "client/vfs/name_checks.h"
#include "client/vfs/vfs.h"
#include "core/async/loops.h"
#include "core/base/log.h"

namespace skua::vfs {

namespace {

Task<Result<NodePtr>> createExclusively(Vfs& vfs, NodePtr dir, std::string name, Inherited is) {
    co_await vfs.closes.earlier();
    if (vfs.nodes.pending(dir->id, name)) co_return Error(Code::Exists, name);
    CO_TRY(const Attributes made, co_await vfs.names.makeEmpty(dir->id, name, is, client::Commit::kLater));
    const NodePtr node = vfs.names.made(dir->id, name, made, !is.acls.empty());
    shard::Open::Reply empty;
    empty.attributes = made;
    empty.inline_bytes.emplace();
    vfs.commits.contentOf(node).opened(std::move(empty));
    node->exclusive = true;
    co_return node;
}

// The file is as it is now. `keep` stays true if the front end has cached just that.
Task<Result<>> openNow(Vfs& vfs, Call& call, NodePtr node, int flags, bool& keep) {
    const std::shared_ptr<Content> content = node->content;
    if (flags & O_TRUNC) { // also one that is opened for reading, as Linux does everywhere
        CO_TRY_OK(co_await checkNames(vfs, call, node));
        const LockUser user{0, call.pid(), true};
        CO_TRY_OK(co_await checkLocks(vfs, node, user));
        co_await acquireToDiscard(node);
        Locked locked(node);
        if (call.gone()) co_return Error(Code::Busy, "the call was interrupted");
        vfs.space.release(*node, 0);
        content->truncate(0, vfs.now());
        vfs.attributes.changedHere(node);
        keep = false;
        co_return Ok{};
    }
    if (node->oursAlone() || content->dirty()) {
        CO_TRY_OK(co_await checkNames(vfs, call, node));
        if (node->oursAlone() || content->noBase()) co_return Ok{};
        CO_TRY_OK(co_await vfs.attributes.refreshNow(node));
        keep = vfs.front.opened(*node, false, false);
        co_return Ok{};
    }
    CO_TRY(auto reply, co_await openByName(vfs, call, node));
    if (content->dirty() || node->pending()) co_return Ok{};
    const Attributes& now = reply.attributes;
    const bool other =
        node->attributes.size != now.size || node->attributes.mtime != now.mtime || node->attributes.mode != now.mode;
    vfs.attributes.heardNow(node, reply.attributes);
    keep = vfs.front.opened(*node, true, other);
    content->opened(std::move(reply));
    co_return Ok{};
}

// Changes that were given up since the file was opened count more than `done`.
Result<> tell(const Call& call, Node& node, Result<> done) {
    if (!node.errors.kept()) done = node.errors.kept();
    if (!done) node.errors.setTold(!call.gone());
    return done;
}

Task<Result<>> syncNode(Vfs& vfs, const Call& call, NodePtr node) {
    auto done = co_await vfs.commits.makeDurable(node);
    if (done) done = node->errors.complete();
    co_return tell(call, *node, done);
}

Task<Result<std::vector<Buffer>>> readNode(Vfs& vfs, const Call& call, NodePtr node, LockUser user, u64 offset, u64 size,
                                           int flags, bool check, bool former) {
    const std::shared_ptr<Content> content = node->content;
    if (node->locks) { CO_TRY_OK(co_await checkLocks(vfs, node, user)); }
    if (check) { CO_TRY_OK(co_await vfs.attributes.refresh(node)); }
    const client::FileReader::Gone gone = [&call] { return call.gone(); };
    for (;;) {
        auto reading = former ? content->readFormer(offset, size, &gone) : content->read(offset, size, &gone);
        auto got = co_await std::move(reading);
        if (got.code() == Code::NotFound) co_return Error(Code::Stale);
        if (got) vfs.accessTimes.read(node, flags);
        if (got.code() != Code::Conflict || !content->appends() || !node->uncommitted()) co_return got;
        CO_TRY_OK(co_await vfs.commits.publish(node));
    }
}

// Empty: the main loop is to copy the bytes itself.
Task<Buffer> copyOnLoop(Vfs& vfs, std::span<const u8> bytes) {
    Loops* const loops = vfs.client.loops;
    if (bytes.size() <= Memory::kPooled / 2 || bytes.size() > Memory::kPooled || !loops || !loops->takes(bytes.size()))
        co_return Buffer();
    auto copy = vfs.memory.allocate(Memory::kPooled);
    if (!copy) co_return Buffer();
    std::function<void()> work = [&] { std::memcpy(copy->data(), bytes.data(), bytes.size()); };
    co_await loops->run(std::move(work));
    co_return std::move(*copy);
}

Task<Result<>> writeNode(Vfs& vfs, const Call& call, NodePtr node, LockUser user, File::Write what) {
    if (node->locks) { CO_TRY_OK(co_await checkLocks(vfs, node, user)); }
    Locked locked = co_await lock(node);
    if (call.gone()) co_return Error(Code::Busy);
    Buffer copy = co_await copyOnLoop(vfs, what.bytes);
    if (call.gone()) co_return Error(Code::Busy);
    const bool was_dirty = node->content->dirty();
    auto toTheEnd = [&] {
        if (!what.append || what.offset == node->content->size()) return;
        // The caller's idea of the end is older than what was heard when the file was opened.
        what.offset = node->content->size();
        vfs.front.bytesChanged(*node); // its page is at the wrong place
    };
    toTheEnd();
    auto done = co_await vfs.space.spend(call, node, what.offset, what.bytes);
    if (done && !call.gone() && call.takesPrivileges()) done = co_await dropPrivileges(vfs, node, call.caller());
    if (call.gone()) co_return Error(Code::Busy);
    toTheEnd(); // somebody has opened the file meanwhile, and heard that it is longer now
    if (node->locks && hasLostLock(vfs, *node, user)) done = Error(Code::LockLost, "this program's lock was lost");
    if (done) done = node->content->write(what.offset, what.bytes, what.append, vfs.now(), std::move(copy));
    if (!was_dirty) vfs.attributes.changedHere(node);
    CO_TRY_OK(done);
    node->writes.begin(what.continues);
    vfs.timedCommits.changed(node, what.append);
    locked.unlock();
    (void)co_await vfs.commits.writeBehind(node);
    if (what.continues) node->writes.end(vfs.clock.now().value);
    if (what.sync) done = co_await syncNode(vfs, call, node);
    co_return done;
}

Task<Result<>> allocate(Vfs& vfs, const Call& call, NodePtr node, int mode, u64 offset, u64 length, u64 handle) {
    constexpr int kKnown = FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE;
    if (mode & ~kKnown) co_return Error(Code::NotSupported, "this mode of fallocate");
    Locked locked = co_await lock(node);
    if (offset > kMaxFileSize || length > kMaxFileSize - offset) co_return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    const LockUser user{handle, call.pid(), true};
    auto ready = co_await checkLocks(vfs, node, user);
    // Otherwise the appended bytes would be fixed at the end that this client knows, over those of other clients.
    if (ready && !node->pending() && node->content->appends()) ready = co_await vfs.commits.publishLocked(node);
    if (ready) ready = co_await vfs.attributes.refresh(node);
    if (ready) ready = co_await node->content->ensureBase();
    const u64 end = offset + length;
    const bool punches = mode & FALLOC_FL_PUNCH_HOLE;
    if (ready && !punches) ready = co_await vfs.space.reserve(node, offset, end, mode & FALLOC_FL_ZERO_RANGE);
    // Call::takesPrivileges() does not cover this call.
    if (ready && call.uid() != 0) ready = co_await dropPrivileges(vfs, node, call.caller());
    if (ready && hasLostLock(vfs, *node, user)) ready = Error(Code::LockLost, "this program's lock was lost");
    if (!ready) co_return ready.error();
    if (punches) vfs.space.release(*node, offset, end);
    if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) node->content->zero(offset, length, vfs.now());
    if (!(mode & FALLOC_FL_KEEP_SIZE) && end > node->content->size()) node->content->grow(end, vfs.now());
    vfs.attributes.changedHere(node);
    vfs.timedCommits.changed(node);
    co_return Ok{};
}

Task<Result<u64>> seekIn(Vfs& vfs, NodePtr node, std::shared_ptr<Content> content, u64 offset, bool data) {
    CO_TRY_OK(co_await vfs.attributes.refresh(node));
    co_return co_await content->seek(offset, data);
}

// Nobody waits for it; its error waits for fsync.
Task<> publishLater(Vfs& vfs, NodePtr node, Closes::Turn close) {
    co_await vfs.closes.upTo(close.after);
    Locked locked = co_await lock(node);
    const auto done = co_await vfs.commits.publishLocked(node);
    if (!done) {
        node->errors.leftIncomplete(done.error());
        vfs.closes.failed(done.error());
        if (!node->dir.none()) vfs.nodes.of(vfs.nodes.inoOf(node->dir))->errors.lose(done.error());
    }
    vfs.closes.end(close.number);
}

Task<Result<>> flushNode(Vfs& vfs, const Call& call, NodePtr node, bool commit, bool writes) {
    Result<> done = Ok{};
    if (!commit) co_return writes ? tell(call, *node, done) : done;
    const u64 bytes = node->content->overlay().bytes();
    if (vfs.options.async_close && bytes <= Closes::kMostBytes) {
        const Closes::Turn close = co_await vfs.closes.begin(vfs.clock, bytes);
        vfs.commits.fixChangeTime(*node);
        vfs.front.attributesChanged(*node);
        vfs.start(publishLater(vfs, node, close));
    } else {
        done = co_await vfs.commits.makeDurable(node);
    }
    co_return tell(call, *node, done);
}

Task<> releaseNode(Vfs& vfs, NodePtr node, bool writes, bool drop, u64 number, pid_t opener) {
    co_await releaseLocksOfHandle(vfs, node, number, opener);
    if (drop) {
        Locked locked = co_await lock(node);
        if (node->pending()) {
            log::info("dropped, its writer was killed path={}", vfs.nodes.pathOf(node));
            vfs.names.drop(node);
        }
    }
    co_await vfs.commits.closed(node, writes);
}

Task<> abandonNode(Vfs& vfs, NodePtr node, bool made_here, bool commit) {
    if (made_here) {
        Locked locked = co_await lock(node);
        if (node->pending() && node->uses.handles() == 1) vfs.names.drop(node); // unless somebody has opened it meanwhile
    }
    co_await vfs.commits.closed(node, commit);
}

template <class T = Ok>
Task<Result<T>> notOpenFor(const char* what) {
    co_return Error(Code::NotPermitted, std::string("the file is not open for ") + what);
}

Task<Result<>> oneAfterTheOther(Task<Result<>> flush, Task<> release) {
    const auto done = co_await std::move(flush);
    (void)co_await std::move(release);
    co_return done;
}

} // namespace

// The node's handles count this file already.
void File::begin(const Call& call, NodePtr node, int flags) {
    CHECK(state_ == State::kUnopened);
    state_ = State::kOpen;
    node_ = std::move(node);
    flags_ = flags;
    opener_ = call.pid();
    number_ = ++vfs_.lastFile;
    vfs_.openFiles.insert(number_);
    if (!readOnly()) vfs_.timedCommits.opened(node_, appends());
}

const NodePtr& File::opened() const {
    CHECK(state_ == State::kOpen);
    return node_;
}

NodePtr File::end() {
    opened()->uses.countDirect(direct_ ? -1 : 0);
    vfs_.openFiles.erase(number_);
    state_ = State::kClosed;
    return node_;
}

Task<Result<>> File::open(Call& call, NodePtr node, int flags) {
    // It was removed before its first commit, and nobody has it open. The front end must look the name up again.
    if (node->dropped() && node->uses.handles() == 0) co_return Error(Code::Stale);
    if (client::isAlias(node->id) && ((flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC) != 0)) co_return client::inSnapshot();
    node->uses.open(); // content stays from here on
    vfs_.commits.contentOf(node);
    const auto done = co_await openNow(vfs_, call, node, flags, cacheIsValid_);
    if (!done) {
        vfs_.start(vfs_.commits.closed(node, true));
        co_return done;
    }
    if ((flags & O_ACCMODE) != O_RDONLY) (void)co_await vfs_.commits.policyFor(node); // write() learns the quota from it
    if ((flags & O_TRUNC) && call.takesPrivileges()) {
        Locked locked = co_await vfs::lock(node);
        (void)co_await dropPrivileges(vfs_, node, call.caller());
    }
    begin(call, node, flags);
    co_return Ok{};
}

Task<Result<>> File::create(const Call& call, NodePtr dir, std::string name, int flags, u32 mode) {
    if (client::isAlias(dir->id)) co_return client::inSnapshot();
    const auto is = co_await inherit(vfs_, dir, call.caller(), mode);
    const auto room = co_await vfs_.space.spendInode(dir->id);
    if (name.size() > kMaxName) co_return Error(Code::NameTooLong, name);
    CO_TRY_OK(room);
    CO_TRY_OK(is);
    NodePtr node;
    if (name.empty()) {
        CO_TRY(node, co_await vfs_.names.makeNameless(dir, is->mode, is->owner));
        madeHere_ = true;
    } else if (flags & O_EXCL) {
        CO_TRY(node, co_await createExclusively(vfs_, dir, name, *is));
    } else if ((node = vfs_.nodes.pending(dir->id, name))) { // another thread was first
        node->uses.lookedUp();
    } else {
        CO_TRY(node, co_await vfs_.names.makeOurs(dir, name, is->mode, is->owner, flags & O_TRUNC));
        madeHere_ = node->uses.handles() == 0;
    }
    if (madeHere_) node->xattrs.inherit(client::rowsOf(is->acls));
    node->uses.open();
    created_ = true;
    begin(call, node, flags);
    co_return Ok{};
}

void File::bypassCache() { opened()->uses.countDirect(std::exchange(direct_, true) ? 0 : 1); }

Task<Result<std::vector<Buffer>>> File::pread(const Call& call, u64 offset, u64 size) {
    if ((flags_ & O_ACCMODE) == O_WRONLY) return notOpenFor<std::vector<Buffer>>("reading");
    return read(call, offset, size, flags_, true);
}

Task<Result<std::vector<Buffer>>> File::read(const Call& call, u64 offset, u64 size, int flags, bool check, bool former) {
    return readNode(vfs_, call, opened(), {number_, call.pid()}, offset, size, flags, check, former);
}

Task<Result<>> File::write(const Call& call, Write what) {
    if (readOnly()) return notOpenFor("writing");
    return writeNode(vfs_, call, opened(), {number_, call.pid(), true}, what);
}

Task<Result<>> File::truncate(Call& call, u64 size) {
    if (readOnly()) return notOpenFor("writing");
    AttributeChange change;
    change.size = size;
    return changeAttributes(vfs_, call, opened(), change, number_);
}

Task<Result<>> File::fallocate(const Call& call, int mode, u64 offset, u64 length) {
    if (readOnly()) return notOpenFor("writing");
    return allocate(vfs_, call, opened(), mode, offset, length, number_);
}

Task<Result<u64>> File::seek(u64 offset, bool data) { return seekIn(vfs_, opened(), node_->content, offset, data); }

Task<Result<>> File::lock(Call& call, FileLock wanted, bool waits) {
    if (wanted.kind == LockKind::kWhole) wanted.owner = number_;
    return acquireLock(vfs_, call, opened(), wanted, {number_, call.pid(), opener_}, waits);
}

Task<Result<>> File::sync(const Call& call) { return syncNode(vfs_, call, opened()); }

bool File::needsFlush() const {
    const Node& node = *opened();
    // In a leased directory, O_EXCL has not waited for the shard.
    const bool decided = node.exclusive && !vfs_.options.async_close && !vfs_.client.metadata.leases.settled(node.id.shard());
    return writes() && (decided || node.pending() || node.content->dirty() || node.deferred.any());
}

Task<Result<>> File::flush(const Call& call, bool commit) { return flushNode(vfs_, call, opened(), commit, writes()); }

Task<> File::release(bool drop) { return releaseNode(vfs_, end(), writes(), drop, number_, opener_); }

Task<> File::abandon() { return abandonNode(vfs_, end(), madeHere_, !created_); }

Task<Result<>> File::close(const Call& call) {
    vfs_.accessTimes.closed(opened(), flags_);
    Task<Result<>> first = flush(call, needsFlush());
    return oneAfterTheOther(std::move(first), release());
}

} // namespace skua::vfs
