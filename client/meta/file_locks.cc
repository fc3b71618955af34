#include "client/meta/file_locks.h"

#include <algorithm>
#include "core/base/log.h"

namespace skua::client {

namespace {
constexpr Age kUnknown{1}; // no session begins so early: the shard refuses what names it
constexpr u64 kRenewEvery = 10 * kSecond;
constexpr u64 kTrustedFor = 20 * kSecond; // the shard waits for 30 s; clocks may differ by a tenth
constexpr u64 kLeaseFor = 250 * kMillisecond, kCountLocksFor = 2 * kSecond;
constexpr std::size_t kMostLocksUnderLease = 64;
constexpr i64 kOftenLocked = 8, kRefused = -1'000'000;

Error lostError() {
    return Error(Code::LockLost, "the servers did not hear from this client for 30 s; release the lock and ask for it again");
}

bool anyOf(const std::vector<FileLock>& locks, const FileLock& owner) {
    return std::ranges::any_of(locks, [&](const FileLock& l) { return sameOwner(l, owner); });
}
} // namespace

FileLocks::OfShard::OfShard(FileLocks& locks, ShardId shard)
    : session(locks.clock_, locks.stop_,
              {.trusted_ns = kTrustedFor,
               .renew_ns = kRenewEvery,
               .needed = [this] { return files > 0 || !unanswered.empty(); },
               .renew = [&locks, shard] { return locks.keep(shard); }}) {}

const FileLocks::File& FileLocks::fileOf(InodeId inode) const {
    static const File none{};
    const auto file = files_.find(inode);
    return file == files_.end() ? none : file->second;
}

Task<Result<std::optional<Attributes>>> FileLocks::set(InodeId inode, FileLock lock) {
    const std::optional<Attributes> nothing;
    const bool releases = lock.type == LockType::kNone;
    const ShardId shard = inode.shard();
    OfShard& s = at(shard);
    lock.client = caller_.client();
    for (;;) {
        const bool leasable = lock.kind == LockKind::kRange;
        if (leasable && leaseOn(inode) == File::Lease::kGranting && !hold(inode)) setLease(inode, File::Lease::kReturning);
        if (leasable && leaseOn(inode) == File::Lease::kReturning) {
            auto returned = co_await waitForReturn(inode);
            if (!returned && releases) learn(inode, lock); // the next try to return the lease tells the shard
            CO_TRY_OK(returned);
            continue;
        }
        if (releases) {
            if (const auto file = files_.find(inode); file != files_.end()) {
                setLock(file->second.lost, lock);
                if (file->second.empty()) files_.erase(file);
            }
            if (!anyOf(of(inode), lock)) co_return nothing;
        } else {
            if (anyOf(lost(inode), lock)) co_return lostError();
            if (findConflict(of(inode), lock)) co_return Error(Code::Conflict, "another program of this mount has a lock");
            // Later it would release this one.
            if (std::ranges::count(s.unanswered, inode, &shard::SetLock::inode) > 0) {
                CO_TRY_OK(co_await releaseAgain(shard, inode));
            }
        }
        if (leasable && leaseOn(inode) != File::Lease::kNone) {
            if (leaseOn(inode) == File::Lease::kReturning) continue;
            lock.session = files_[inode].session;
            learn(inode, lock);
            lockedLately_[inode]++;
            if (of(inode).size() >= kMostLocksUnderLease) setLease(inode, File::Lease::kReturning);
            co_return nothing;
        }
        const shard::SetLock sent{inode, lock, s.files > 0 ? s.id : Age{}};
        const Monotonic asked = clock_.now();
        auto reply = co_await caller_.mutate(groupOf(shard), sent);
        if (reply.code() == Code::LockLost) {
            lose(shard, sent.session);
            continue; // a session that ended had nothing to do with this file, perhaps
        }
        lock.session = reply ? reply->session : sent.session;
        if (!reply && releases) releaseLater(sent);
        // Whether it was set nobody knows. Taken for set, it is released when the file is closed.
        const bool perhaps = reply.code() == Code::OutcomeUnknown;
        if (reply || releases || perhaps) learn(inode, lock);
        if (!reply) co_return reply.error();
        if (reply->session != Age{}) {
            if (s.id != Age{} && s.id != reply->session) lose(shard, s.id);
            s.id = reply->session;
            s.session.confirm(asked);
        }
        if (!releases && leasable) {
            const auto leased = co_await leaseIfOftenLocked(inode);
            if (leased) reply->attributes = *leased; // others may have written under other locks in between
        }
        if (!releases && !hold(inode)) continue; // the answer came so late that another client may have the lock by now
        co_return std::optional<Attributes>(reply->attributes);
    }
}

void FileLocks::learn(InodeId inode, const FileLock& lock) {
    File& file = files_[inode];
    const bool before = file.atShard();
    setLock(file.locks, lock);
    if (lock.session != Age{}) file.session = lock.session;
    recount(inode, before);
}

void FileLocks::recount(InodeId inode, bool was_at_shard) {
    OfShard& s = at(inode.shard());
    s.files = s.files - was_at_shard + files_[inode].atShard();
    if (files_[inode].empty()) files_.erase(inode);
    s.session.keep(tasks_);
}

Task<Result<std::optional<FileLock>>> FileLocks::holder(InodeId inode, FileLock wanted) {
    wanted.client = caller_.client();
    if (const FileLock* here = findConflict(of(inode), wanted)) co_return std::optional<FileLock>(*here);
    if (wanted.kind == LockKind::kRange && leaseOn(inode) == File::Lease::kGranting && hold(inode))
        co_return std::optional<FileLock>();
    const shard::GetLock request{inode, wanted};
    CO_TRY(auto reply, co_await caller_.query(groupOf(inode.shard()), request));
    co_return reply.holder;
}

Task<u64> FileLocks::askHolders(InodeId inode, FileLock wanted, u64 question) {
    const shard::AskHolders request{inode, wanted, question};
    const auto reply = co_await caller_.query(groupOf(inode.shard()), request);
    co_return reply ? reply->question : 0;
}

Task<> FileLocks::answer(InodeId inode, u64 question, bool closing) {
    const shard::HolderAnswers request{question, closing};
    (void)co_await caller_.query(groupOf(inode.shard()), request); // if it is lost, the shard asks again
}

Age FileLocks::sessionOf(InodeId inode) const {
    const File& file = fileOf(inode);
    if (file.lost_session != Age{}) return file.lost_session;
    return file.locks.empty() ? Age{} : file.session;
}

void FileLocks::gaveUp(InodeId inode) {
    const auto file = files_.find(inode);
    if (file == files_.end()) return;
    file->second.lost_session = {};
    if (file->second.empty()) files_.erase(file);
}

void FileLocks::forget(InodeId inode) {
    const auto file = files_.find(inode);
    if (file == files_.end()) return;
    for (FileLock lock : file->second.locks) {
        lock.type = LockType::kNone;
        releaseLater({inode, lock, lock.session});
    }
    if (file->second.lease != File::Lease::kNone) {
        file->second = {{}, {}, file->second.session, {}, File::Lease::kReturning};
        return leaseChanged_.pulse();
    }
    if (!file->second.locks.empty()) at(inode.shard()).files--;
    files_.erase(file);
}

void FileLocks::lose(ShardId shard, Age session) {
    std::vector<InodeId> all;
    for (auto& [inode, file] : files_) {
        const bool of_session = file.session == session || file.session == Age{}; // it was never told
        if (inode.shard() != shard || !of_session) continue;
        if (file.lease == File::Lease::kGranting) file.lease = File::Lease::kReturning;
        if (file.locks.empty()) continue;
        for (const FileLock& l : file.locks) setLock(file.lost, l);
        file.locks.clear();
        file.lost_session = session == Age{} ? kUnknown : session;
        if (!file.atShard()) at(shard).files--;
        all.push_back(inode);
    }
    if (at(shard).id == session) at(shard).id = {};
    if (all.empty()) return;
    log::warn("locks were lost, because a shard did not hear from this client for 30 s shard={} files={}", shard.value,
              all.size());
    if (told_) told_(all);
}

Task<Result<>> FileLocks::renew(ShardId shard) {
    const Monotonic asked = clock_.now();
    OfShard& s = at(shard);
    const shard::KeepLocks request{s.id};
    auto kept = co_await caller_.mutate(groupOf(shard), request);
    if (kept.code() == Code::LockLost) {
        lose(shard, request.session);
        co_return Ok{};
    }
    if (!kept) co_return kept.error();
    if (s.id == request.session) s.session.confirm(asked);
    co_return Ok{};
}

bool FileLocks::hold(InodeId inode) const {
    const File& file = fileOf(inode);
    if (!file.atShard()) return false;
    const OfShard& s = shards_.at(inode.shard());
    return file.session == s.id && s.session.valid();
}

Task<Result<>> FileLocks::sure(InodeId inode) {
    if (of(inode).empty() || hold(inode)) co_return Ok{};
    co_return co_await renew(inode.shard());
}

// --- lock leases -------------------------------------------------------------------------------------------

void FileLocks::setLease(InodeId inode, File::Lease lease) {
    File& file = files_[inode];
    const bool before = file.atShard();
    file.lease = lease;
    recount(inode, before);
    leaseChanged_.pulse();
}

// After the shard has granted a lock. Returns the file as it is when the lease begins; none: there is no lease.
Task<std::optional<Attributes>> FileLocks::leaseIfOftenLocked(InodeId inode) {
    if (clock_.now().value > countedFrom_.value + kCountLocksFor) {
        countedFrom_ = clock_.now();
        lockedLately_.clear();
    }
    if (++lockedLately_[inode] < kOftenLocked || !hold(inode) || of(inode).size() >= kMostLocksUnderLease / 2)
        co_return std::nullopt;
    const Age session = files_[inode].session;
    const shard::SwapLocks request{inode, session, {{{}, {}, shard::kLockLease, LockKind::kRange, LockType::kExclusive}}};
    const auto taken = co_await caller_.mutate(groupOf(inode.shard()), request);
    if (!taken) lockedLately_[inode] = kRefused;
    if (!taken && taken.code() != Code::OutcomeUnknown) co_return std::nullopt;
    files_[inode].session = session;
    setLease(inode, taken ? File::Lease::kGranting : File::Lease::kReturning);
    tasks_.spawn(returnLease(inode));
    if (!taken) co_return std::nullopt;
    co_return taken->attributes;
}

Task<> FileLocks::returnLease(InodeId inode) {
    const u64 until = clock_.now().value + kLeaseFor;
    for (u64 now = until - kLeaseFor; now < until && leaseOn(inode) == File::Lease::kGranting; now = clock_.now().value) {
        auto waiting = leaseChanged_.wait(clock_, until - now);
        (void)co_await waiting;
    }
    setLease(inode, File::Lease::kReturning);
    if (leaseEnds_) co_await leaseEnds_(inode);
    for (bool stopping = false; !stopping;) {
        shard::SwapLocks request{inode, files_[inode].session, of(inode)};
        std::erase_if(request.locks, [](const FileLock& l) { return l.kind != LockKind::kRange; });
        const auto returned = co_await caller_.mutate(groupOf(inode.shard()), request);
        if (returned.code() == Code::LockLost) lose(inode.shard(), request.session);
        if (returned || returned.code() == Code::LockLost || returned.code() == Code::NotFound) break;
        files_[inode].not_returned = returned.error();
        leaseChanged_.pulse();
        auto pause = stop_.wait(clock_, kLeaseFor);
        stopping = co_await pause;
        files_[inode].not_returned = {};
    }
    setLease(inode, File::Lease::kNone);
}

// An error comes only between two tries, so that no request is under way.
Task<Result<>> FileLocks::waitForReturn(InodeId inode) {
    while (leaseOn(inode) == File::Lease::kReturning) {
        if (files_[inode].not_returned.code != Code::Ok) co_return Error(Code::Unavailable, files_[inode].not_returned.detail);
        auto waiting = leaseChanged_.wait();
        (void)co_await waiting;
    }
    co_return Ok{};
}

// --- renewing and releasing --------------------------------------------------------------------------------

Task<> FileLocks::keep(ShardId shard) {
    if (at(shard).releasing.free() > 0) tasks_.spawn(releaseAll(shard));
    if (at(shard).files > 0) (void)co_await renew(shard);
}

void FileLocks::releaseLater(const shard::SetLock& request) {
    OfShard& s = at(request.inode.shard());
    s.unanswered.push_back(request);
    s.session.keep(tasks_);
}

Task<> FileLocks::releaseAll(ShardId shard) {
    const InodeId all;
    (void)co_await releaseAgain(shard, all);
}

Task<Result<>> FileLocks::releaseAgain(ShardId shard, InodeId inode) {
    OfShard& s = at(shard);
    auto turn = s.releasing.acquire();
    co_await turn;
    Result<> answered = Ok{};
    auto next = s.unanswered.begin();
    for (std::size_t left = s.unanswered.size(); left > 0; left--) { // Releases that are added meanwhile wait for the next call.
        const auto one = next++;
        if (!inode.none() && one->inode != inode) continue;
        auto reply = co_await caller_.mutate(groupOf(shard), *one);
        if (!reply && reply.code() != Code::LockLost && reply.code() != Code::NotFound) answered = reply.error();
        else s.unanswered.erase(one);
    }
    s.releasing.release();
    co_return answered;
}

} // namespace skua::client
