#include "client/file_locks.h"

#include <algorithm>
#include "core/base/log.h"

namespace skua::client {

namespace {
constexpr Age kUnknown{1}; // no session begins so early: the shard refuses what names it
constexpr u64 kRenewEvery = 10 * kSecond;
constexpr u64 kTrustedFor = 20 * kSecond; // the shard waits for 30 s; clocks may differ by a tenth

Error lostError() {
    return Error(Code::LockLost, "the servers did not hear from this client for 30 s; release the lock and ask for it again");
}

bool anyOf(const std::vector<FileLock>& locks, const FileLock& owner) {
    return std::ranges::any_of(locks, [&](const FileLock& l) { return sameOwner(l, owner); });
}
} // namespace

void FileLocks::start() { tasks_.spawn(keep()); }
void FileLocks::stop() { stop_.set(); }
Task<> FileLocks::stopped() {
    (void)co_await tasks_.all();
    co_return Ok{};
}

const std::vector<FileLock>& FileLocks::of(InodeId inode) const {
    static const std::vector<FileLock> none;
    const auto file = files_.find(inode);
    return file == files_.end() ? none : file->second.locks;
}

const std::vector<FileLock>& FileLocks::lost(InodeId inode) const {
    static const std::vector<FileLock> none;
    const auto file = files_.find(inode);
    return file == files_.end() ? none : file->second.lost;
}

Task<Result<std::optional<Attributes>>> FileLocks::set(InodeId inode, FileLock lock) {
    const std::optional<Attributes> nothing;
    const bool releases = lock.type == LockType::kNone;
    const ShardId shard = inode.shard();
    lock.client = caller_.client();
    for (;;) {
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
            const bool rest = std::ranges::any_of(unanswered_, [&](const Release& r) { return r.request.inode == inode; });
            if (rest) { CO_TRY_OK(co_await releaseAgain(inode)); }
        }
        shard::SetLock request;
        request.inode = inode;
        request.lock = lock;
        if (shards_[shard].files > 0) request.session = shards_[shard].session;
        const shard::SetLock sent = request;
        const Monotonic asked = clock_.now();
        auto reply = co_await caller_.mutate(groupOf(shard), std::move(request));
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
        OfShard& s = shards_[shard];
        if (reply->session != Age{}) {
            if (s.session != Age{} && s.session != reply->session) lose(shard, s.session);
            s.session = reply->session;
            s.heard = std::max(s.heard, asked);
        }
        if (!releases && !hold(inode)) continue; // the answer came so late that another client may have the lock by now
        co_return std::optional<Attributes>(reply->attributes);
    }
}

void FileLocks::learn(InodeId inode, const FileLock& lock) {
    File& file = files_[inode];
    const bool before = !file.locks.empty();
    setLock(file.locks, lock);
    if (lock.session != Age{}) file.session = lock.session;
    OfShard& s = shards_[inode.shard()];
    if (!before && !file.locks.empty()) s.files++;
    if (before && file.locks.empty()) s.files--;
    if (file.empty()) files_.erase(inode);
}

Task<Result<std::optional<FileLock>>> FileLocks::holder(InodeId inode, FileLock wanted) {
    wanted.client = caller_.client();
    if (const FileLock* here = findConflict(of(inode), wanted)) co_return std::optional<FileLock>(*here);
    shard::GetLock request;
    request.inode = inode;
    request.wanted = wanted;
    CO_TRY(auto reply, co_await caller_.query(groupOf(inode.shard()), request));
    co_return reply.holder;
}

Age FileLocks::sessionOf(InodeId inode) const {
    const auto file = files_.find(inode);
    if (file == files_.end()) return {};
    if (file->second.lost_session != Age{}) return file->second.lost_session;
    return file->second.locks.empty() ? Age{} : file->second.session;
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
    for (const FileLock& l : file->second.locks) {
        shard::SetLock release;
        release.inode = inode;
        release.lock = l;
        release.lock.type = LockType::kNone;
        release.session = l.session;
        releaseLater(release);
    }
    if (!file->second.locks.empty()) shards_[inode.shard()].files--;
    files_.erase(file);
}

void FileLocks::lose(ShardId shard, Age session) {
    std::vector<InodeId> all;
    for (auto& [inode, file] : files_) {
        const bool of_session = file.session == session || file.session == Age{}; // it was never told
        if (inode.shard() != shard || file.locks.empty() || !of_session) continue;
        for (const FileLock& l : file.locks) setLock(file.lost, l);
        file.locks.clear();
        file.lost_session = session == Age{} ? kUnknown : session;
        shards_[shard].files--;
        all.push_back(inode);
    }
    if (shards_[shard].session == session) shards_[shard].session = {};
    if (all.empty()) return;
    log::warn("locks were lost, because a shard did not hear from this client for 30 s shard={} files={}", shard.value,
              all.size());
    if (told_) told_(all);
}

Task<Result<>> FileLocks::renew(ShardId shard) {
    const Monotonic asked = clock_.now();
    const Age session = shards_[shard].session;
    shard::KeepLocks request;
    request.session = session;
    auto kept = co_await caller_.mutate(groupOf(shard), request);
    if (kept.code() == Code::LockLost) {
        lose(shard, session);
        co_return Ok{};
    }
    if (!kept) co_return kept.error();
    OfShard& s = shards_[shard];
    if (s.session == session) s.heard = std::max(s.heard, asked);
    co_return Ok{};
}

bool FileLocks::hold(InodeId inode) const {
    const auto file = files_.find(inode);
    if (file == files_.end() || file->second.locks.empty()) return false;
    const OfShard& s = shards_.at(inode.shard());
    return file->second.session == s.session && clock_.now().value < s.heard.value + kTrustedFor;
}

Task<Result<>> FileLocks::sure(InodeId inode) {
    if (of(inode).empty() || hold(inode)) co_return Ok{};
    auto renewed = co_await renew(inode.shard());
    co_return renewed;
}

Task<> FileLocks::keep() {
    for (bool stopping = false; !stopping;) {
        auto next = stop_.wait(clock_, kRenewEvery);
        stopping = co_await next;
        if (stopping) break;
        std::vector<ShardId> due;
        for (auto& [shard, s] : shards_)
            if (s.files > 0 && !std::exchange(s.renewing, true)) due.push_back(shard);
        for (const ShardId shard : due) tasks_.spawn(keepOne(shard));
        if (!unanswered_.empty() && releasing_.free() > 0) tasks_.spawn(releaseAll());
    }
    co_return Ok{};
}

Task<> FileLocks::keepOne(ShardId shard) {
    (void)co_await renew(shard);
    shards_[shard].renewing = false;
    co_return Ok{};
}

Task<> FileLocks::releaseAll() {
    const InodeId all;
    (void)co_await releaseAgain(all);
    co_return Ok{};
}

Task<Result<>> FileLocks::releaseAgain(InodeId inode) {
    auto turn = releasing_.acquire();
    co_await turn;
    std::vector<Release> due;
    std::ranges::copy_if(unanswered_, std::back_inserter(due),
                         [&](const Release& r) { return inode.none() || r.request.inode == inode; });
    Result<> answered = Ok{};
    for (const Release& one : due) {
        auto reply = co_await caller_.mutate(groupOf(one.request.inode.shard()), one.request);
        if (!reply && reply.code() != Code::LockLost && reply.code() != Code::NotFound) answered = reply.error();
        else std::erase_if(unanswered_, [&](const Release& r) { return r.number == one.number; });
    }
    releasing_.release();
    co_return answered;
}

} // namespace skua::client
