#include "client/vfs/locks/locks.h"

#include <algorithm>
#include "client/vfs/vfs.h"
#include "core/base/log.h"

namespace skua::vfs {

namespace {

// As long as one of them uses it.
std::shared_ptr<LocksOfFile> locksOf(Vfs& vfs, Node& node) {
    if (node.locks && node.locks->inode == node.id) return node.locks;
    std::weak_ptr<LocksOfFile>& known = vfs.locksOfFiles[node.id];
    node.locks = known.lock();
    if (!node.locks) known = node.locks = std::make_shared<LocksOfFile>(vfs, node.id);
    return node.locks;
}

std::vector<FileLock> ownedBy(const std::vector<FileLock>& locks, const FileLock& owner) {
    std::vector<FileLock> own;
    std::ranges::copy_if(locks, std::back_inserter(own), [&](const FileLock& l) { return sameOwner(l, owner); });
    return own;
}

bool keptHere(const Node& node) {
    return client::isAlias(node.id) || node.nameless() || node.dropped() || (node.locks && !node.locks->here.empty());
}

std::vector<FileLock> ownLocks(Vfs& vfs, const Node& node, const FileLock& owner) {
    std::vector<FileLock> own = ownedBy(vfs.client.metadata.locks.of(node.id), owner);
    if (node.locks)
        for (const FileLock& l : ownedBy(node.locks->here, owner)) own.push_back(l);
    return own;
}

FileLock nothingOf(const FileLock& lock) {
    FileLock nothing = lock;
    nothing.type = LockType::kNone;
    return nothing;
}

// With the file's turn.
Task<Result<>> release(Vfs& vfs, NodePtr node, std::shared_ptr<LocksOfFile> locks, FileLock range) {
    auto written = co_await vfs.commits.makeDurable(node);
    const std::vector<FileLock> own = ownLocks(vfs, *node, range);
    const bool wrote = std::ranges::any_of(own, [](const FileLock& l) { return l.type == LockType::kExclusive; });
    // Later it would go over what the next program writes under its lock.
    if (!written && wrote) (void)co_await vfs.commits.giveUp(node, written.error());
    Result<> released = Ok{};
    if (!keptHere(*node)) {
        auto set = co_await vfs.client.metadata.locks.set(node->id, range);
        if (!set && set.code() != Code::NotSupported) released = set.error();
    }
    skua::setLock(locks->here, range);
    co_return written ? released : written;
}

// A new cluster reaches the level of locks some seconds after its start. Until then, two clients could grant the same lock.
Task<Result<std::optional<Attributes>>> setAtShard(Vfs& vfs, InodeId inode, FileLock wanted) {
    constexpr u64 kLevelWithin = 15 * kSecond, kAskAgain = 100 * kMillisecond;
    std::optional<Monotonic>& until = vfs.lockWaits.levelUntil;
    for (;;) {
        auto set = co_await vfs.client.metadata.locks.set(inode, wanted);
        if (set.code() != Code::NotSupported) co_return set;
        if (!until) {
            const bool begins = co_await vfs.client.metadata.features.comesSoon(Feature::kLocks);
            until = {vfs.clock.now().value + (begins ? kLevelWithin : 0)};
            log::warn("locks hold between mounts only once the cluster uses level 4; see `skua admin upgrade`");
        }
        if (vfs.clock.now() >= *until) co_return set;
        co_await sleepFor(vfs.clock, kAskAgain);
    }
}

Task<Result<>> seeUnderLock(Vfs& vfs, NodePtr node, Attributes now, bool everything) {
    if (node->attributes.generation <= now.generation || node->attributes.content != now.content)
        vfs.attributes.heardNow(node, now);
    return vfs.front.locked(std::move(node), now, everything);
}

// With the file's turn. What others wrote under earlier locks is seen here afterwards, also under changes that are not committed.
// `for_program`: so are their changes of names and other files.
Task<Result<>> take(Vfs& vfs, NodePtr node, std::shared_ptr<LocksOfFile> locks, FileLock wanted, bool for_program) {
    vfs.client.metadata.leases.giveUp(node->id);
    CO_TRY_OK(co_await vfs.commits.makeDurable(node));
    if (!keptHere(*node)) {
        auto set = co_await setAtShard(vfs, node->id, wanted);
        if (set) {
            Result<> seen = Ok{};
            if (node->dirty()) seen = co_await vfs.commits.publish(node); // written meanwhile, over older bytes
            if (seen && *set) seen = co_await seeUnderLock(vfs, node, **set, for_program);
            if (seen) co_return Ok{};
            const FileLock nothing = nothingOf(wanted);
            (void)co_await vfs.client.metadata.locks.set(node->id, nothing);
            co_return seen;
        }
        if (set.code() != Code::NotSupported) co_return set.error();
    }
    if (findConflict(locks->here, wanted)) co_return Error(Code::Conflict, "another program has a lock");
    skua::setLock(locks->here, wanted);
    co_return Ok{};
}

// With the file's turn: the owner has gone, and has afterwards what it had before `taken`.
Task<> takeBack(Vfs& vfs, NodePtr node, std::shared_ptr<LocksOfFile> locks, FileLock taken, std::vector<FileLock> before) {
    std::ranges::sort(before, {}, &FileLock::from);
    for (const FileLock& l : before) (void)co_await take(vfs, node, locks, l, false); // none is stronger: nobody can come between
    FileLock rest = nothingOf(taken);
    const u64 end = taken.to;
    for (const FileLock& l : before) {
        rest.to = std::min(l.from, end);
        if (rest.from < rest.to) (void)co_await release(vfs, node, locks, rest);
        rest.from = std::max(rest.from, l.to);
    }
    rest.to = end;
    if (rest.from < rest.to) (void)co_await release(vfs, node, locks, rest);
}

// With the file's turn. Does nothing unless `wanted` takes the place of an exclusive lock, also of one that was lost.
Task<> prepareToUnlock(Vfs& vfs, NodePtr node, FileLock wanted, LockCaller caller) {
    const client::FileLocks& known = vfs.client.metadata.locks;
    std::vector<FileLock> ending = ownedBy(known.of(node->id), wanted);
    for (const FileLock& l : ownedBy(known.lost(node->id), wanted)) ending.push_back(l);
    std::erase_if(
        ending, [&](const FileLock& l) { return l.type != LockType::kExclusive || l.to <= wanted.from || wanted.to <= l.from; });
    if (ending.empty() || wanted.type == LockType::kExclusive) co_return;
    // At a close(), the kernel has written the pages by itself.
    const bool whole = caller.handle != 0 && ending.front().from == 0 && ending.front().to == kLockToEnd;
    co_await vfs.front.beforeUnlock(node, wanted.kind, caller, whole);
}

// The owner has `lock` now, through this handle.
void noteHandle(LocksOfFile& locks, u64 handle, const FileLock& lock) {
    for (auto& [_, its] : locks.byHandle) skua::setLock(its, nothingOf(lock));
    if (lock.type != LockType::kNone) skua::setLock(locks.byHandle[handle], lock);
    std::erase_if(locks.byHandle, [](const auto& one) { return one.second.empty(); });
}

// With the file's turn.
Task<Result<>> change(Vfs& vfs, NodePtr node, std::shared_ptr<LocksOfFile> locks, FileLock wanted, LockCaller caller,
                      LockWish* wish) {
    const bool releases = wanted.type == LockType::kNone;
    const std::vector<FileLock> before = ownLocks(vfs, *node, wanted);
    co_await prepareToUnlock(vfs, node, wanted, caller);
    Result<> done = Ok{};
    if (releases) {
        done = co_await release(vfs, node, locks, wanted);
    } else {
        done = co_await take(vfs, node, locks, wanted, caller.handle != 0);
    }
    if (wish) wish->decided = !wish->dropped;
    if (done && !releases && wish && wish->dropped) co_await takeBack(vfs, node, locks, wanted, before);
    const bool perhaps_set = done || done.code() == Code::OutcomeUnknown;
    if (releases || (perhaps_set && caller.handle != 0)) noteHandle(*locks, caller.handle, wanted);
    if (!before.empty() && wanted.type != LockType::kExclusive) locks->released.pulse();
    co_return done;
}

// Releases the handle's locks of the first owner with one request, unless another handle has locks of the same owner number.
FileLock nextToRelease(const LocksOfFile& locks, u64 handle) {
    FileLock next = nothingOf(locks.byHandle.at(handle).front());
    const auto shares_owner = [&](const auto& other) { return other.first != handle && !ownedBy(other.second, next).empty(); };
    if (std::ranges::none_of(locks.byHandle, shares_owner)) next.from = 0, next.to = kLockToEnd;
    return next;
}

} // namespace

LocksOfFile::LocksOfFile(Vfs& vfs, InodeId inode) : vfs(vfs), inode(inode) {
    vfs.client.metadata.watches.keep(inode.shard()); // other clients ask through the watch (closed_holders.h)
}

LocksOfFile::~LocksOfFile() {
    vfs.client.metadata.watches.release(inode.shard());
    vfs.client.metadata.locks.forget(inode);
    if (const auto known = vfs.locksOfFiles.find(inode); known != vfs.locksOfFiles.end() && known->second.expired())
        vfs.locksOfFiles.erase(known);
}

bool LockWaits::circular(u64 owner) const {
    u64 at = owner;
    for (std::size_t steps = 0; steps <= on.size(); steps++) {
        const auto next = on.find(at);
        if (next == on.end()) return false;
        at = next->second;
        if (at == owner) return true;
    }
    return false;
}

const FileLock* lockHolderHere(Vfs& vfs, const Node& node, const FileLock& wanted) {
    if (node.locks)
        if (const FileLock* here = findConflict(node.locks->here, wanted)) return here;
    return findConflict(vfs.client.metadata.locks.of(node.id), wanted);
}

Task<Result<>> setLock(Vfs& vfs, NodePtr node, FileLock wanted, LockCaller caller, LockWish* wish) {
    wanted.client = vfs.client.options.client;
    node->locking++;
    Result<> done = Ok{};
    if (node->pending() && !node->nameless())
        done = co_await vfs.commits.publish(node); // no shard knows it, and its id may change
    if (done || wanted.type == LockType::kNone) {
        const std::shared_ptr<LocksOfFile> locks = locksOf(vfs, *node);
        auto turn = locks->turn.acquire();
        co_await turn;
        done = co_await change(vfs, node, locks, wanted, caller, wish);
        locks->turn.release();
    }
    node->locking--;
    co_return done;
}

Task<Result<std::optional<FileLock>>> lockHolder(Vfs& vfs, NodePtr node, FileLock wanted) {
    wanted.client = vfs.client.options.client;
    std::optional<FileLock> holder;
    if (const FileLock* here = lockHolderHere(vfs, *node, wanted)) holder = *here;
    if (holder || node->pending() || keptHere(*node)) co_return holder;
    auto asked = co_await vfs.client.metadata.locks.holder(node->id, wanted);
    if (asked.code() == Code::NotSupported) co_return holder;
    co_return asked;
}

bool mayHaveLocks(Vfs& vfs, const Node& node, LockKind kind, u64 owner) {
    FileLock any;
    any.client = vfs.client.options.client;
    any.kind = kind;
    any.owner = owner;
    if (node.locking > 0) return true;
    return node.locks && (!ownLocks(vfs, node, any).empty() || !ownedBy(vfs.client.metadata.locks.lost(node.id), any).empty());
}

Task<> releaseLocks(Vfs& vfs, NodePtr node, LockKind kind, u64 owner, LockCaller caller) {
    FileLock all;
    all.kind = kind;
    all.owner = owner;
    (void)co_await setLock(vfs, node, all, caller);
}

Task<> releaseLocksOfHandle(Vfs& vfs, NodePtr node, u64 handle, i32 opener) {
    // The request of a killed program may still be under way. This one stays behind it.
    if (node->locking > 0 && node->pending() && !node->nameless()) (void)co_await vfs.commits.publish(node);
    const std::shared_ptr<LocksOfFile> locks = node->locks;
    if (!locks || (node->locking == 0 && !locks->byHandle.contains(handle))) co_return;
    auto turn = locks->turn.acquire();
    co_await turn;
    const LockCaller closing{0, opener, opener};
    while (locks->byHandle.contains(handle)) {
        const FileLock next = nextToRelease(*locks, handle);
        (void)co_await change(vfs, node, locks, next, closing, nullptr);
    }
    locks->turn.release();
}

Task<> handOverLocks(Vfs& vfs, NodePtr node) {
    if (!node->locks) co_return;
    const std::vector<FileLock> all = std::exchange(node->locks->here, {});
    const auto handles = node->locks->byHandle;
    const LockCaller nobody;
    for (const FileLock& lock : all) {
        auto set = co_await setLock(vfs, node, lock, nobody);
        if (!set) log::error("a lock was lost path={} error={}", vfs.nodes.pathOf(node), set.error().message());
    }
    for (const auto& one : handles) // the file may have got another id
        if (node->locks && vfs.openFiles.contains(one.first)) node->locks->byHandle.insert(one);
}

bool hasLostLock(Vfs& vfs, const Node& node, LockUser user) {
    // With `flock FILE COMMAND`, the command writes through a descriptor of its own.
    const bool unlocked = vfs.client.metadata.locks.of(node.id).empty();
    return std::ranges::any_of(vfs.client.metadata.locks.lost(node.id), [&](const FileLock& l) {
        if (l.kind == LockKind::kWhole) return l.owner == user.handle || (user.writes && unlocked);
        return vfs.front.sameProcess(static_cast<pid_t>(l.pid), user.pid);
    });
}

Task<Result<>> checkLocks(Vfs& vfs, NodePtr node, LockUser user) {
    if (!node->locks) co_return Ok{};
    CO_TRY_OK(co_await vfs.client.metadata.locks.sure(node->id));
    if (hasLostLock(vfs, *node, user)) co_return Error(Code::LockLost, "this program's lock on the file was lost");
    co_return Ok{};
}

} // namespace skua::vfs
