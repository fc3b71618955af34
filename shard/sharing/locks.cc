#include "shard/sharing/locks.h"

#include <algorithm>
#include <map>
#include "core/base/probe.h"
#include "shard/names/expiry.h"
#include "shard/names/inodes.h"

namespace skua::shard::locks {
namespace {

constexpr std::size_t kFilesPerStep = 64; // of an ended session
constexpr u64 kFirstSession = 2;          // 0 is none, and 1 one that a client has not heard of

Error lost() { return Error(Code::LockLost, "the shard did not hear from this client for 30 s"); }
Error taken() { return Error(Code::Conflict, "another program has a lock on this file"); }

Error leased(Code code) {
    return Error(code, "another mount is granting the locks on this file; it does so for 30 seconds at most");
}
bool isLease(const FileLock& lock, raft::Time now) { return lock.owner == kLockLease && now.has(Feature::kLockLeases); }

// While it lives.
std::optional<LockSessionRow> sessionOf(const store::Reader& rows, raft::Time now, ClientId client) {
    auto row = LockSessions::get(rows, {client});
    if (row && row->until <= now.age) row.reset();
    return row;
}

// 0: none.
Result<> checkSession(const store::Reader& rows, raft::Time now, ClientId client, Age begun) {
    if (begun == Age{}) return Ok{};
    const auto session = sessionOf(rows, now, client);
    if (session && session->begun == begun) return Ok{};
    return lost();
}

// Without those whose session has ended.
std::vector<FileLock> locksOn(const store::Reader& rows, raft::Time now, InodeId inode) {
    std::optional<LocksRow> row = Locks::get(rows, {inode});
    if (!row) return {};
    std::map<ClientId, Age> sessions;
    std::erase_if(row->locks, [&](const FileLock& l) {
        auto [at, unknown] = sessions.try_emplace(l.client);
        if (unknown) at->second = sessionOf(rows, now, l.client).value_or(LockSessionRow{}).begun;
        return at->second != l.session;
    });
    return std::move(row->locks);
}

void store(Context& ctx, InodeId inode, std::vector<FileLock> locks) {
    if (!locks.empty()) Locks::put(ctx.rows, {inode}, {std::move(locks)});
    else if (Locks::has(ctx.rows, {inode})) Locks::erase(ctx.rows, {inode});
}

// The sender's locks among `there` have changed.
Result<> storeChanged(Context& ctx, Age session, InodeId inode, std::vector<FileLock> there) {
    if (there.size() > kMostOnAFile) return Error(Code::TooLarge, "a file has at most 4,096 locks");
    const LockedFileKey file{ctx.client, session, inode};
    const bool any = std::ranges::any_of(there, [&](const FileLock& l) { return l.client == ctx.client; });
    if (any != LockedFiles::has(ctx.rows, file)) {
        if (any) LockedFiles::put(ctx.rows, file, {});
        else LockedFiles::erase(ctx.rows, file);
    }
    store(ctx, inode, std::move(there));
    return Ok{};
}

Result<FileLock> checked(ClientId client, InodeId inode, FileLock lock) {
    if (client == ClientId{}) return Error(Code::Invalid, "a lock needs a client");
    if (!inode.isFile()) return Error(Code::Invalid, show(inode) + " is no regular file, and only these are locked here");
    if (lock.kind > LockKind::kRange || lock.type > LockType::kExclusive) return Error(Code::Invalid, "no such kind of lock");
    if (lock.kind == LockKind::kWhole) lock.from = 0, lock.to = kLockToEnd;
    if (lock.from >= lock.to) return Error(Code::Invalid, "a lock is of at least one byte");
    lock.client = client;
    return lock;
}

} // namespace

Result<> admit(const Reading& r, const SetLock& op) {
    TRY(const FileLock wanted, checked(r.client, op.inode, op.lock));
    TRY_OK(checkSession(r.rows, r.now, r.client, op.session));
    if (wanted.type == LockType::kNone) return Ok{};
    const std::vector<FileLock> there = locksOn(r.rows, r.now, op.inode);
    const FileLock* holder = findConflict(there, wanted);
    if (!holder) return Ok{};
    return isLease(*holder, r.now) ? leased(Code::Busy) : taken();
}

Result<GetLock::Reply> holder(const Reading& r, const GetLock& op) {
    TRY(const FileLock wanted, checked(op.wanted.client, op.inode, op.wanted));
    const std::vector<FileLock> there = locksOn(r.rows, r.now, op.inode);
    GetLock::Reply reply;
    if (const FileLock* holder = findConflict(there, wanted)) reply.holder = *holder;
    if (reply.holder && isLease(*reply.holder, r.now)) return leased(Code::Busy);
    if (reply.holder && r.limits) reply.holder->client = {};
    return reply;
}

std::set<ClientId> clientsToAsk(const Reading& r, const AskHolders& op) {
    constexpr u32 kHoldersAreAskedSince = 6;
    std::set<ClientId> clients;
    const auto wanted = checked(r.client, op.inode, op.wanted);
    if (!wanted || r.now.level < kHoldersAreAskedSince) return clients;
    for (const FileLock& lock : locksOn(r.rows, r.now, op.inode))
        if (lock.client != r.client && findConflict({lock}, *wanted)) clients.insert(lock.client);
    return clients;
}

Result<SetLock::Reply> set(Context& ctx, const SetLock& op) {
    TRY(FileLock wanted, checked(ctx.client, op.inode, op.lock));
    TRY(const Inode inode, inodes::load(ctx.config, ctx.rows, op.inode));
    TRY_OK(checkSession(ctx.rows, ctx.now, ctx.client, op.session));
    std::optional<LockSessionRow> session = sessionOf(ctx.rows, ctx.now, ctx.client);
    SetLock::Reply reply{{}, inodes::attributesOf(op.inode, inode)};
    const bool releases = wanted.type == LockType::kNone;
    if (releases && !session) return reply;
    std::vector<FileLock> there = locksOn(ctx.rows, ctx.now, op.inode);
    if (const FileLock* holder = findConflict(there, wanted); holder && !releases) {
        PROBE("two clients ask for a lock at the same moment");
        return isLease(*holder, ctx.now) ? leased(Code::Locked) : taken();
    }
    if (!session) {
        // What an earlier session left behind goes when its time comes: it is filed under that one's beginning.
        session = {Age{std::max(ctx.now.age.value, kFirstSession)}, {}};
        expiry::file(ctx, Due::at(Age{ctx.now.age.value + kSessionLives}), ExpiryKind::kLockSession, ctx.client.value,
                     session->begun.value);
    }
    session->until = {ctx.now.age.value + kSessionLives};
    LockSessions::put(ctx.rows, {ctx.client}, *session);
    reply.session = wanted.session = session->begun;
    setLock(there, wanted);
    TRY_OK(storeChanged(ctx, session->begun, op.inode, std::move(there)));
    return reply;
}

Result<SetLock::Reply> swap(Context& ctx, const SwapLocks& op) {
    if (op.locks.size() > kMostOnAFile) return Error(Code::TooLarge, "a file has at most 4,096 locks");
    TRY_OK(keep(ctx, op.session));
    TRY(const Inode inode, inodes::load(ctx.config, ctx.rows, op.inode));
    std::vector<FileLock> there = locksOn(ctx.rows, ctx.now, op.inode);
    std::erase_if(there, [&](const FileLock& l) { return l.client == ctx.client && l.kind == LockKind::kRange; });
    for (const FileLock& lock : op.locks) {
        TRY(FileLock wanted, checked(ctx.client, op.inode, lock));
        if (wanted.kind != LockKind::kRange || wanted.type == LockType::kNone)
            return Error(Code::Invalid, "only fcntl locks can be swapped");
        if (findConflict(there, wanted)) return taken();
        wanted.session = op.session;
        there.push_back(wanted);
    }
    TRY_OK(storeChanged(ctx, op.session, op.inode, std::move(there)));
    return SetLock::Reply{op.session, inodes::attributesOf(op.inode, inode)};
}

void Contention::note(InodeId inode, Age now) {
    constexpr std::size_t kMostFiles = 4096;
    if (wanted_.size() >= kMostFiles) wanted_.clear();
    wanted_[inode] = now;
}

Result<> Contention::admit(const SwapLocks& op, Age now) const {
    const auto wanted = wanted_.find(op.inode);
    const bool takes_lease = std::ranges::count(op.locks, kLockLease, &FileLock::owner) > 0;
    if (takes_lease && wanted != wanted_.end() && now.value < wanted->second.value + kSessionLives) return taken();
    return Ok{};
}

Result<> keep(Context& ctx, Age begun) {
    std::optional<LockSessionRow> session = sessionOf(ctx.rows, ctx.now, ctx.client);
    if (!session || session->begun != begun) return lost();
    session->until = {ctx.now.age.value + kSessionLives};
    LockSessions::put(ctx.rows, {ctx.client}, *session);
    return Ok{};
}

Result<> check(const Context& ctx, Age begun) {
    auto there = checkSession(ctx.rows, ctx.now, ctx.client, begun);
    if (!there) PROBE("a commit comes after its locks have ended");
    return there;
}

void forget(Context& ctx, InodeId inode) { store(ctx, inode, {}); }

void expireSession(Context& ctx, ClientId client, Age begun) {
    if (const auto session = LockSessions::get(ctx.rows, {client}); session && session->begun == begun) {
        if (session->until > ctx.now.age) {
            expiry::file(ctx, Due::at(session->until), ExpiryKind::kLockSession, client.value, begun.value);
            return;
        }
        LockSessions::erase(ctx.rows, {client});
    }
    const auto files = collectRows<LockedFiles>(ctx.rows, LockedFilePrefix{client, begun}, {.most = kFilesPerStep});
    for (const auto& [file, _] : files) {
        LockedFiles::erase(ctx.rows, file);
        LocksRow row = Locks::get(ctx.rows, {file.inode}).value_or(LocksRow{});
        std::erase_if(row.locks, [&](const FileLock& l) { return l.client == client && l.session == begun; });
        store(ctx, file.inode, std::move(row.locks));
    }
    if (files.size() == kFilesPerStep)
        expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kLockSession, client.value, begun.value);
}

} // namespace skua::shard::locks
