#include "client/meta/lease_session.h"

#include <algorithm>

namespace skua::client {

namespace {
constexpr u64 kLeasesTrusted = 20 * kSecond, kLeasesIdle = 10 * kSecond;
constexpr std::size_t kMostLeasedNames = 50'000; // also lets a large tree spread over the shards
constexpr std::size_t kMostChangesKept = 50'000; // of committed decisions
constexpr u64 kGatherFor = 20 * kMillisecond;
constexpr u64 kBatchBytes = 1u << 20;
constexpr u64 kOutstandingBytes = 8u << 20, kOutstandingFor = 5 * kSecond;
constexpr u64 kClocksAgree = kMinute; // as between servers
constexpr u64 kResendAfter = 100 * kMillisecond;
} // namespace

LeaseSession::LeaseSession(Clock& clock, net::GroupCaller& caller, Watches& watches, InodeId token, Lost lost)
    : clock_(clock),
      caller_(caller),
      watches_(watches),
      shard_(token.shard()),
      token_(token.value),
      lost_(std::move(lost)),
      used_(clock.now()),
      watched_(used_),
      session_(clock, work_,
               {.trusted_ns = kLeasesTrusted,
                .needed = [this] { return !closing_ || !queue_.empty(); },
                .renew = [this] { return takeTurn(); },
                .due = [this] { return nextTurn(); }}) {
    session_.confirm(used_);
}

void LeaseSession::close() {
    closing_ = true;
    tree_ = {};
    expected_.clear();
    work_.pulse();
}

void LeaseSession::abandon() {
    work_.set();
    close();
    progress_.pulse();
}

LeasedTree* LeaseSession::tree() {
    if (!session_.valid() || tree_.size() >= kMostLeasedNames) close();
    return closing_ ? nullptr : &tree_;
}

void LeaseSession::expect(InodeId dir) {
    expected_.insert(dir);
    making_++;
    used_ = clock_.now();
}

void LeaseSession::answered(InodeId dir, const Result<shard::MakeDirHere::Reply>& reply, Monotonic asked) {
    making_--;
    work_.pulse();
    const bool wanted = expected_.erase(dir) > 0;
    if (reply && reply->leased) {
        if (wanted) tree_.lease(reply->attributes);
        granted(asked, reply->attributes.birth);
    } else if (dir.value == token_) {
        notBegun(reply.code());
    }
}

void LeaseSession::expectTaken(InodeId dir) {
    taking_[dir] = true;
    making_++;
    used_ = clock_.now();
}

void LeaseSession::answered(const shard::TakeLease& request, const Result<shard::TakeLease::Reply>& reply, Monotonic asked) {
    making_--;
    work_.pulse();
    const bool wanted = taking_.extract(request.dir).mapped();
    if (reply) {
        granted(asked, reply->now);
        if (!wanted || closing_) return giveBack(request.dir);
        tree_.take(reply->attributes);
        hasTaken_ = true;
    } else if (request.reservation != ReservationId{}) {
        notBegun(reply.code());
    }
}

void LeaseSession::granted(Monotonic asked, Wall theirs) {
    begun_ = true;
    session_.confirm(asked);
    // Inodes would get their ctime from this clock, and backups rely on that time.
    const Wall ours = clock_.wall();
    if (std::max(ours, theirs).value - std::min(ours, theirs).value > kClocksAgree) close();
}

void LeaseSession::notBegun(Code why) {
    if (why == Code::OutcomeUnknown || !queue_.empty()) close();
    else abandon(); // the shard knows no such session
}

void LeaseSession::giveBack(InodeId dir) {
    // The batch could overtake the TakeLease, so it is sent after the answer.
    if (const auto taking = taking_.find(dir); taking != taking_.end()) {
        taking->second = false;
        return;
    }
    // The shard would refuse a batch of a session that has not begun. Such a recall is meant for an earlier one.
    if (closing_ || returning_.contains(dir) || (!begun_ && !expected_.contains(dir))) return;
    expected_.erase(dir);
    returning_[dir] = tree_.release(dir);
    add({{}, shard::ReturnLease{dir}}, false);
    wanted_ = committed_ + queue_.size();
    work_.pulse();
}

bool LeaseSession::changes(InodeId inode, u64 committed) const {
    const auto last = lastChange_.find(inode);
    return committed < forgotten_ || (last != lastChange_.end() && last->second > committed);
}

void LeaseSession::add(shard::Decision decision, bool acknowledged, InodeId ended) {
    used_ = clock_.now();
    if (lastChange_.size() >= kMostChangesKept + 4 * queue_.size()) { // A decision concerns at most four inodes.
        std::erase_if(lastChange_, [this](const auto& one) { return one.second <= committed_; });
        forgotten_ = committed_;
    }
    const auto concerns = [this](InodeId inode) {
        if (inode.none()) return;
        lastChange_[inode] = committed_ + queue_.size() + 1;
        if (taking_.contains(inode)) taking_[inode] = false; // The answer may have attributes from before this decision.
    };
    shard::eachInodeOf(decision, concerns);
    concerns(ended);
    bytes_ += wire::wholeSizeOf(decision);
    queue_.push_back({std::move(decision), used_, acknowledged});
    if (queue_.size() == 1 || nextTurn() <= used_) work_.pulse();
}

bool LeaseSession::behind() const {
    return bytes_ >= kOutstandingBytes || (!queue_.empty() && clock_.now().value >= queue_.front().since.value + kOutstandingFor);
}

Task<Result<>> LeaseSession::settle() {
    const u64 goal = committed_ + queue_.size(), timeouts = timeouts_;
    wanted_ = goal;
    work_.pulse();
    while (committed_ < goal) {
        if (failed_.code != Code::Ok) co_return failed_;
        if (timeouts_ != timeouts || session_.stopped()) co_return Error(Code::OutcomeUnknown, "the shard does not answer");
        auto waiting = progress_.wait();
        (void)co_await waiting;
    }
    co_return Ok{};
}

void LeaseSession::eachAcknowledged(const std::function<void(const shard::Decision&)>& visit) const {
    for (const Queued& queued : queue_)
        if (queued.acknowledged) visit(queued.decision);
}

// When to send the next batch, or to close the session if there is nothing to send.
Monotonic LeaseSession::nextTurn() const {
    if (queue_.empty()) return {used_.value + kLeasesIdle};
    if (closing_ || wanted_ > committed_ || queue_.size() >= shard::kMostDecisions || bytes_ >= kBatchBytes) return {};
    return {queue_.front().since.value + kGatherFor};
}

Task<> LeaseSession::run() {
    co_await session_.run();
    while (making_ > 0 && !session_.stopped()) { // such a request could begin the session after its end
        auto waiting = work_.wait();
        (void)co_await waiting;
    }
    if (session_.stopped()) co_return;
    const shard::EndLeases end{token_};
    (void)co_await caller_.mutate(groupOf(shard_), end); // otherwise the session expires
    watches_.tell(shard_, {}, true);                     // the shard does not know what was looked at in the tree
}

shard::CommitBatch LeaseSession::nextBatch() const {
    shard::CommitBatch batch{token_, batches_ + 1, {}};
    std::set<std::pair<InodeId, std::string>> ended;
    u64 bytes = 0;
    for (const Queued& queued : queue_) {
        if (batch.decisions.size() == shard::kMostDecisions || bytes >= kBatchBytes) break;
        if (auto name = shard::nameEndedBy(queued.decision); name && !ended.insert(std::move(*name)).second) break;
        bytes += wire::wholeSizeOf(queued.decision);
        batch.decisions.push_back(queued.decision);
    }
    return batch;
}

// Sends the next batch until the shard answers. If the turn comes with nothing to send, the session has been idle.
Task<> LeaseSession::takeTurn() {
    if (queue_.empty()) {
        close();
        co_return;
    }
    const shard::CommitBatch batch = nextBatch();
    const Monotonic asked = clock_.now();
    for (bool maybe_applied = false;;) {
        const auto reply = co_await caller_.mutate(groupOf(shard_), batch);
        if (reply) break;
        if (session_.stopped()) co_return;
        if (reply.code() != Code::OutcomeUnknown && reply.code() != Code::Unavailable) {
            fail(reply.error(), maybe_applied);
            co_return;
        }
        maybe_applied = maybe_applied || reply.code() == Code::OutcomeUnknown;
        if (caller_.limits().total_ns != 0) timeouts_++; // on a hard mount, programs go on waiting
        progress_.pulse();
        co_await sleepFor(clock_, kResendAfter);
    }
    batches_++;
    if (watches_.alive(shard_)) watched_ = asked;
    if (asked.value > watched_.value + kLeasesIdle) close(); // recalls cannot reach this client
    session_.confirm(asked);
    for (const shard::Decision& decision : batch.decisions) {
        bytes_ -= wire::wholeSizeOf(decision);
        queue_.pop_front();
        committed_++;
        if (const auto* returned = std::get_if<shard::ReturnLease>(&decision.action))
            watches_.tell(shard_, returning_.extract(returned->dir).mapped(), false);
    }
    progress_.pulse();
}

void LeaseSession::fail(Error why, bool maybe_applied) {
    if (why.code != Code::NoSpace)
        why = Error(maybe_applied ? Code::OutcomeUnknown : Code::Io,
                    "the shard refused changes in a leased directory: " + why.message());
    failed_ = why;
    refused_ = !maybe_applied;
    eachAcknowledged([&](const shard::Decision& decision) { lost_(decision, why); });
    queue_.clear();
    bytes_ = 0;
    close();
    watches_.tell(shard_, {}, true);
    progress_.pulse();
}

} // namespace skua::client
