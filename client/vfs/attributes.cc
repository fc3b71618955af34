#include "client/vfs/attributes.h"

#include "client/vfs/name_checks.h"
#include "client/vfs/paths/file_time.h"
#include "client/vfs/paths/path_error.h"
#include "client/vfs/paths/privileges.h"
#include "client/vfs/vfs.h"

namespace skua::vfs {

namespace {

constexpr u32 kBlockSize = 1u << 20; // programs read and write in such pieces

// Of a name that is ours alone, or of a file whose attributes wait for its commit.
void setHere(Vfs& vfs, const NodePtr& node, shard::SetAttr set) {
    if (set.atime_now && !set.atime) set.atime = vfs.now();
    if (set.mtime_now) set.mtime = vfs.now();
    applyTo(node->attributes, set);
    if (set.mtime && node->content) node->content->setMtime(*set.mtime);
    node->attributes.ctime = vfs.now();
    if (node->exclusive) node->deferred.add(set);
}

u32 withoutPrivileges(Vfs& vfs, const Node& node, const Caller& caller) {
    const u32 mode = node.attributes.mode, group = node.attributes.gid;
    if (!(mode & (S_ISUID | S_ISGID))) return mode;
    const bool member = caller.uid == 0 || caller.gid == group || vfs.front.inGroup(caller.pid, group);
    return client::withoutPrivileges(mode, member);
}

shard::SetAttr requestOf(Vfs& vfs, const AttributeChange& change, const Node& node, const Caller& caller) {
    shard::SetAttr set = change;
    if (set.mode) *set.mode &= 07777;
    // In the same request: the file is never another owner's with those bits.
    const u32 less = withoutPrivileges(vfs, node, caller);
    if ((set.uid || set.gid) && !set.mode && less != node.attributes.mode) set.mode = less & 07777;
    return set;
}

bool anything(const AttributeChange& set) {
    return set.mode || set.uid || set.gid || set.atime || set.mtime || set.atime_now || set.mtime_now;
}

// With the lock.
Task<Result<>> resize(Vfs& vfs, NodePtr node, u64 size, bool commit) {
    Content& content = vfs.commits.contentOf(node);
    if (size > kMaxFileSize) co_return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    if (size != 0) {
        CO_TRY_OK(co_await vfs.attributes.refresh(node));
        CO_TRY_OK(co_await content.ensureBase());
    }
    if (size <= content.size()) vfs.space.release(*node, size);
    content.truncate(size, vfs.now());
    vfs.attributes.changedHere(node);
    vfs.timedCommits.changed(node);
    if (!commit || node->pending()) co_return Ok{};
    co_return co_await vfs.commits.publishLocked(node);
}

Task<Result<>> applyChange(Vfs& vfs, const Call& call, NodePtr node, AttributeChange change, u64 file) {
    Locked locked = co_await lock(node);
    if (!anything(change) && !change.size) {
        // chown() to nobody, or what a front end asks for before a write: the bits go. Who may not chown is about to write, and
        // takes them away then.
        if (call.uid() != 0 && call.uid() != node->attributes.uid) co_return Ok{};
        co_return co_await dropPrivileges(vfs, node, call.caller());
    }
    const bool chown = change.uid || change.gid;
    if (chown) { CO_TRY_OK(co_await vfs.attributes.refresh(node)); }
    if (change.size && call.takesPrivileges() && !chown) { CO_TRY_OK(co_await dropPrivileges(vfs, node, call.caller())); }
    const shard::SetAttr set = requestOf(vfs, change, *node, call.caller());
    if (change.size) {
        if (file != 0 && hasLostLock(vfs, *node, {file, call.pid(), true}))
            co_return Error(Code::LockLost, "this program's lock was lost");
        node->uses.open(); // so that its content stays
        auto done = co_await resize(vfs, node, *change.size, file == 0);
        if (node->uses.close() && node->content && !node->pending()) {
            vfs.commits.forgetContent(node);
            node->errors.forgetFailure();
        }
        if (!done) co_return done;
    }
    if (!anything(change)) co_return co_await vfs.attributes.refresh(node);
    CO_TRY_OK(co_await vfs.attributes.set(node, set));
    if (!chown) co_return Ok{};
    co_return co_await dropPrivileges(vfs, node, call.caller()); // somebody elsewhere may just have set them
}

} // namespace

struct stat AttributeCache::statOf(const Node& node) {
    const Attributes& a = node.attributes;
    struct stat st{};
    st.st_mode = a.mode;
    st.st_nlink = a.nlink;
    st.st_uid = a.uid;
    st.st_gid = a.gid;
    st.st_size = static_cast<off_t>(a.size);
    st.st_blocks = static_cast<blkcnt_t>((a.stored + 511) / 512);
    st.st_blksize = kBlockSize;
    st.st_rdev = static_cast<dev_t>(a.device);
    st.st_mtim = client::timeOf(node.mtime());
    st.st_ino = vfs_.client.metadata.snapshots.shownNumber(node.ino);
    st.st_atim = client::timeOf(vfs_.accessTimes.of(node));
    st.st_ctim = client::timeOf(node.ctime());
    if (node.dirty()) {
        st.st_size = static_cast<off_t>(node.content->size());
        st.st_blocks = static_cast<blkcnt_t>((node.content->stored() + 511) / 512);
    }
    st.st_blocks += static_cast<blkcnt_t>((vfs_.space.promised(node) + 511) / 512);
    return st;
}

Task<Result<>> AttributeCache::refresh(NodePtr node) {
    if (node->oursAlone() || fresh(*node) > 0) co_return Ok{};
    // df and umount look at the root, too. What was never heard of is waited for.
    Task<Result<>> answer = refreshNow(node);
    if (node->ino == 1 && node->attributes.ctime.value != 0) answer = vfs_.askBriefly(rootAsked_, std::move(answer));
    co_return co_await std::move(answer);
}

Task<Result<>> AttributeCache::refreshNow(NodePtr node) {
    const u64 before = node->changed;
    CO_TRY(const Attributes now, co_await vfs_.client.metadata.inodes.getAttr(node->id));
    if (node->pending() || node->changed != before) co_return Ok{}; // ours are newer
    heardNow(node, now);
    co_return Ok{};
}

void AttributeCache::changedDir(InodeId dir) {
    if (NodePtr node = vfs_.nodes.find(dir)) changed(node);
}

void AttributeCache::newIn(InodeId dir, Wall when) {
    const NodePtr node = vfs_.nodes.find(dir);
    if (!node) return;
    changedHere(node);
    Attributes& a = node->attributes;
    a.mtime = std::max(a.mtime, when);
    a.ctime = std::max(a.ctime, when);
}

void AttributeCache::heardNow(const NodePtr& node, const Attributes& attributes) {
    vfs_.nodes.heard(*node, attributes);
    node->heardAt = vfs_.clock.now().value;
}

double AttributeCache::fresh(const Node& node) {
    if (node.heardAt == 0) return 0;
    const double age = static_cast<double>(vfs_.clock.now().value - node.heardAt) / kSecond;
    return std::max(0.0, static_cast<double>(last(node.id)) / kSecond - age);
}

Task<Result<>> AttributeCache::set(NodePtr node, shard::SetAttr set) {
    set.inode = node->id;
    if (const auto& limits = vfs_.client.metadata.limits()) { CO_TRY_OK(shard::squash(*limits, set)); }
    if (set.atime || set.atime_now) vfs_.accessTimes.forget(*node);
    if (node->oursAlone() || (node->exclusive && node->uses.handles() > 0)) {
        setHere(vfs_, node, set);
        changedHere(node);
        vfs_.timedCommits.changed(node);
        co_return Ok{};
    }
    CO_TRY(const Attributes now, co_await vfs_.client.metadata.inodes.setAttr(set));
    heardNow(node, now);
    changedHere(node);
    const bool timed = set.mtime || set.mtime_now;
    if (timed && node->dirty()) node->content->setMtime(now.mtime);
    co_return Ok{};
}

u64 AttributeCache::last(InodeId inode) const {
    if (client::isAlias(inode)) return client::isFrozen(inode) ? kTrustedInSnapshots : kSecond;
    const bool watched = vfs_.client.metadata.watches.alive(inode.shard());
    return static_cast<u64>((watched ? vfs_.options.watched_attr_timeout : vfs_.options.attr_timeout) * kSecond);
}

u64 AttributeCache::lastNotice(ShardId shard) const {
    const auto found = lastNotice_.find(shard);
    return found == lastNotice_.end() ? 0 : found->second;
}

void AttributeCache::changedHere(const NodePtr& node) { node->changed = vfs_.nodes.tick(); }

void AttributeCache::doubt(Node& node, bool has_no_xattrs) {
    node.heardAt = 0;
    if (!has_no_xattrs) node.bareUntil = 0;
    if (!has_no_xattrs || node.acls.any()) node.acls.until = 0;
    vfs_.front.changedElsewhere(node);
}

void AttributeCache::noticed(const shard::Notice& notice) {
    lastNotice_[notice.inode.shard()] = vfs_.nodes.tick();
    if (notice.kind == shard::NoticeKind::kName) return vfs_.front.nameChanged({notice.inode, notice.name}, notice.target);
    vfs_.client.metadata.policies.doubt(notice.inode);
    if (const NodePtr node = vfs_.nodes.find(notice.inode)) doubt(*node, notice.kind == shard::NoticeKind::kBareInode);
}

void AttributeCache::missed(ShardId shard) {
    lastNotice_[shard] = vfs_.nodes.tick();
    for (const NodePtr& node : vfs_.nodes.all())
        if (node->id.shard() == shard && !client::isAlias(node->id)) doubt(*node, false);
    vfs_.front.namesChanged(shard);
}

Task<Result<>> dropPrivileges(Vfs& vfs, NodePtr node, Caller caller) {
    if (withoutPrivileges(vfs, *node, caller) == node->attributes.mode) co_return Ok{};
    CO_TRY_OK(co_await vfs.attributes.refreshNow(node)); // another client may have changed the mode
    const u32 mode = withoutPrivileges(vfs, *node, caller);
    if (mode == node->attributes.mode) co_return Ok{};
    shard::SetAttr set;
    set.mode = mode & 07777;
    CO_TRY_OK(co_await vfs.attributes.set(node, set));
    vfs.front.attributesChanged(*node);
    co_return Ok{};
}

Task<Result<>> changeAttributes(Vfs& vfs, Call& call, NodePtr node, AttributeChange change, u64 file) {
    if (change.size && node->directory()) co_return Error(Code::IsDirectory, node->name);
    if (change.size && !node->id.isFile()) co_return client::pathError(Code::Invalid, node->name + " is not a regular file");
    if (client::isAlias(node->id)) co_return client::inSnapshot();
    Result<> done = Ok{};
    const LockUser user{file, call.pid()};
    if (!change.size) done = co_await checkNamesUnlessOpen(vfs, call, node);
    else if (file == 0) done = co_await checkNames(vfs, call, node);
    else done = co_await checkLocks(vfs, node, user);
    if (!node->pending()) co_await vfs.closes.earlier();
    if (done) done = co_await applyChange(vfs, call, node, change, file);
    vfs.nodes.release(node);
    co_return done;
}

} // namespace skua::vfs
