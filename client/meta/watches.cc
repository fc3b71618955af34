#include "client/meta/watches.h"

#include <utility>

namespace skua::client {

namespace {
constexpr u64 kWatchAfterUse = kMinute;
constexpr u64 kPollLasts = 9 * kSecond;          // the shard answers after 8 s
constexpr u64 kBetweenPolls = 10 * kMillisecond; // notices of a busy directory gather meanwhile
constexpr u64 kAfterRefusal = 2 * kSecond;       // for example by a server of an earlier release
constexpr u64 kRepeatAfter = 20 * kMillisecond;  // by then the kernel has taken in an answer
constexpr u64 kBeginsWithin = 250 * kMillisecond;
constexpr u64 kCatchUpWithin = kSecond;
constexpr u64 kLookForAnswers = 200 * kMicrosecond;
constexpr std::size_t kMostToRepeat = 65'536;
} // namespace

void Watches::start(Listener listener) {
    listener_ = std::move(listener);
    started_ = true;
    caller_.signReads();
}

void Watches::stop() {
    started_ = false;
    stop_.set();
    for (auto& [_, s] : shards_) s.hurry.pulse();
}

Watches::Asking::Asking(Watches& watches, ShardId shard) {
    OfShard& s = watches.shards_[shard];
    s.unwatched = s.unwatched || !watches.started_;
    if (!watches.started_) return;
    s.used = watches.clock_.now();
    s.usedSinceGap = true;
    number_ = ++watches.requests_;
    underWay_ = &s.underWay;
    underWay_->insert(number_);
    if (!std::exchange(s.polling, true)) watches.tasks_.spawn(watches.poll(shard));
}

Watches::Asking::~Asking() {
    if (underWay_) underWay_->erase(number_);
}

void Watches::keep(ShardId shard) {
    shards_[shard].kept++;
    const Asking begins(*this, shard);
    if (beginning(shard)) shards_[shard].unwatched = true;
}

bool Watches::beginning(ShardId shard) const {
    const auto found = shards_.find(shard);
    return found != shards_.end() && found->second.beginsBy;
}

Task<> Watches::begun(ShardId shard) {
    OfShard& s = shards_[shard];
    if (s.beginsBy && clock_.now() < *s.beginsBy) {
        auto answered = s.heard.wait(clock_, s.beginsBy->value - clock_.now().value);
        (void)co_await answered;
    }
    if (s.beginsBy) s.unwatched = true;
}

bool Watches::alive(ShardId shard) const {
    const auto found = shards_.find(shard);
    return found != shards_.end() && clock_.now() < found->second.aliveUntil;
}

Task<> Watches::pause(u64 ns) {
    auto waiting = stop_.wait(clock_, ns);
    (void)co_await waiting;
}

// True: the notice is a request of another client, and no change.
bool Watches::passOn(const shard::Notice& notice) {
    if (notice.kind == shard::NoticeKind::kRecall) recalled_(notice.inode);
    else if (notice.kind != shard::NoticeKind::kLockWanted) return false;
    else if (started_ && listener_.lockWanted) listener_.lockWanted(notice.inode, notice.target.value);
    return true;
}

Task<> Watches::poll(ShardId shard) {
    OfShard& s = shards_[shard];
    shard::Watch request;
    s.beginsBy = Monotonic{clock_.now().value + kBeginsWithin};
    while (started_ && (s.kept > 0 || !s.underWay.empty() || clock_.now().value < s.used.value + kWatchAfterUse)) {
        auto reply = co_await caller_.query(groupOf(shard), request, true);
        if (!reply) {
            s.aliveUntil = {};
            if (std::exchange(s.beginsBy, std::nullopt)) s.heard.pulse();
            co_await pause(kAfterRefusal);
            continue;
        }
        request.cursor = reply->cursor;
        s.aliveUntil = {clock_.now().value + kPollLasts};
        const auto requests = std::erase_if(reply->notices, [this](const shard::Notice& notice) { return passOn(notice); });
        hear(shard, *reply);
        s.cursor = reply->cursor;
        s.heard.pulse();
        if (requests > 0) continue; // a client that walks a tree needs the next directory at once
        auto gathering = s.hurry.wait(clock_, kBetweenPolls);
        (void)co_await gathering;
    }
    s.aliveUntil = {};
    s.polling = false;
    s.polledBefore = true;
}

// The first reply always reports a gap. If all requests have waited for it, it concerns only what is left from an earlier watch.
void Watches::hear(ShardId shard, const shard::Watch::Reply& reply) {
    OfShard& s = shards_[shard];
    const bool first = std::exchange(s.beginsBy, std::nullopt).has_value(), unwatched = std::exchange(s.unwatched, false);
    if (!first || unwatched) tell(shard, reply.notices, reply.gap);
    else if (s.polledBefore) deliver(shard, {{}, true});
}

void Watches::deliver(ShardId shard, const News& news) {
    if (!started_) return;
    if (news.gap) return listener_.missed(shard);
    for (const shard::Notice& notice : news.notices) listener_.changed(notice);
}

void Watches::tell(ShardId shard, const std::vector<shard::Notice>& notices, bool gap) {
    if (!started_ || (notices.empty() && !gap)) return;
    News news{{notices.begin(), notices.end()}, gap};
    deliver(shard, news);
    OfShard& s = shards_[shard];
    s.gaps += gap;
    s.toRepeat.notices.merge(news.notices);
    if (gap || s.toRepeat.notices.size() > kMostToRepeat) s.toRepeat = {{}, true};
    if (!std::exchange(s.repeating, true)) tasks_.spawn(repeat(shard));
}

Task<> Watches::repeat(ShardId shard) {
    OfShard& s = shards_[shard];
    while (started_ && (s.toRepeat.gap || !s.toRepeat.notices.empty())) {
        s.beingRepeated = std::exchange(s.toRepeat, {});
        const u64 last = requests_;
        while (started_ && !s.underWay.empty() && *s.underWay.begin() <= last) co_await pause(kRepeatAfter);
        co_await pause(kRepeatAfter);
        deliver(shard, std::exchange(s.beingRepeated, {}));
    }
    s.repeating = false;
}

// --- catching up -------------------------------------------------------------------------------------------

struct Watches::Peek {
    Event done;
    Result<shard::Watch::Reply> reply = Error(Code::Unavailable);
};

Task<> Watches::peek(ShardId shard, std::shared_ptr<Peek> into) {
    const shard::PeekNotices request;
    into->reply = co_await caller_.query(groupOf(shard), request);
    into->done.set();
}

// False: the shard has not answered in time.
Task<bool> Watches::hearPending(ShardId shard, u64 until) {
    OfShard& s = shards_[shard];
    const u64 cursor = s.cursor, gaps = s.gaps;
    const auto peeked = std::make_shared<Peek>();
    tasks_.spawn(peek(shard, peeked));
    auto answered = peeked->done.wait(clock_, kCatchUpWithin);
    (void)co_await answered;
    Result<shard::Watch::Reply>& reply = peeked->reply;
    if (!reply)
        co_return reply.code() == Code::Invalid || reply.code() == Code::NotPermitted; // from a server of an earlier release
    // One leader's cursors grow. If the shard's is another one, the poll is about to bring notices or a gap.
    while (s.gaps == gaps && (reply->cursor < cursor || reply->cursor > s.cursor)) {
        const u64 now = clock_.now().value;
        if (now >= until) co_return false;
        s.hurry.pulse();
        auto heard = s.heard.wait(clock_, until - now);
        (void)co_await heard;
    }
    std::erase_if(reply->notices, [this](const shard::Notice& notice) { return passOn(notice); });
    tell(shard, reply->notices, false);
    co_return true;
}

Task<> Watches::catchUpWith(ShardId shard) {
    OfShard& s = shards_[shard];
    const u64 until = clock_.now().value + kCatchUpWithin;
    bool heard = false;
    if (alive(shard)) heard = co_await hearPending(shard, until);
    if (!heard) {
        s.aliveUntil = {}; // so that the next caller does not wait for this shard
        if (std::exchange(s.usedSinceGap, !s.underWay.empty())) tell(shard, {}, true);
        co_return;
    }
    if (!s.repeating) co_return;
    // As repeat() does, but without waiting for the kernel. The first pause lets callers take in answers that have just come.
    const u64 last = requests_;
    for (u64 ns = 0; started_ && clock_.now().value < until; ns = kLookForAnswers) {
        const bool answered = s.underWay.empty() || *s.underWay.begin() > last;
        co_await pause(ns);
        if (answered) break;
    }
    deliver(shard, s.beingRepeated);
    deliver(shard, s.toRepeat);
}

Task<> Watches::catchUp() {
    TaskGroup all;
    for (const auto& [shard, s] : shards_)
        if (started_ && s.polling) all.spawn(catchUpWith(shard));
    (void)co_await all.all();
}

} // namespace skua::client
