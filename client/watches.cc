#include "client/watches.h"

#include <utility>

namespace skua::client {

namespace {
constexpr u64 kWatchAfterUse = kMinute;
constexpr u64 kPollLasts = 9 * kSecond;          // the shard answers after 8 s
constexpr u64 kBetweenPolls = 10 * kMillisecond; // notices of a busy directory gather meanwhile
constexpr u64 kAfterRefusal = 2 * kSecond;       // for example by a server of an earlier release
constexpr u64 kRepeatAfter = 20 * kMillisecond;  // by then the kernel has taken in an answer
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
}

Watches::Asking::Asking(Watches& watches, ShardId shard) {
    if (!watches.started_) return;
    OfShard& s = watches.shards_[shard];
    s.used = watches.clock_.now();
    number_ = ++watches.requests_;
    underWay_ = &s.underWay;
    underWay_->insert(number_);
    if (!std::exchange(s.polling, true)) watches.tasks_.spawn(watches.poll(shard));
}

Watches::Asking::~Asking() {
    if (underWay_) underWay_->erase(number_);
}

bool Watches::alive(ShardId shard) const {
    const auto found = shards_.find(shard);
    return found != shards_.end() && clock_.now() < found->second.aliveUntil;
}

Task<> Watches::pause(u64 ns) {
    auto waiting = stop_.wait(clock_, ns);
    (void)co_await waiting;
    co_return Ok{};
}

Task<> Watches::poll(ShardId shard) {
    OfShard& s = shards_[shard];
    shard::Watch request;
    while (started_ && (!s.underWay.empty() || clock_.now().value < s.used.value + kWatchAfterUse)) {
        auto reply = co_await caller_.query(groupOf(shard), request, true);
        if (!reply) {
            s.aliveUntil = {};
            co_await pause(kAfterRefusal);
            continue;
        }
        request.cursor = reply->cursor;
        s.aliveUntil = {clock_.now().value + kPollLasts};
        const auto recalls = std::erase_if(reply->notices, [&](const shard::Notice& notice) {
            if (notice.kind == shard::NoticeKind::kRecall) recalled_(notice.inode);
            return notice.kind == shard::NoticeKind::kRecall;
        });
        tell(shard, reply->notices, reply->gap);
        if (recalls == 0) co_await pause(kBetweenPolls); // a client that walks a tree needs the next directory at once
    }
    s.aliveUntil = {};
    s.polling = false;
    co_return Ok{};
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
    s.toRepeat.notices.merge(news.notices);
    if (gap || s.toRepeat.notices.size() > kMostToRepeat) s.toRepeat = {{}, true};
    if (!std::exchange(s.repeating, true)) tasks_.spawn(repeat(shard));
}

Task<> Watches::repeat(ShardId shard) {
    OfShard& s = shards_[shard];
    while (started_ && (s.toRepeat.gap || !s.toRepeat.notices.empty())) {
        const News news = std::exchange(s.toRepeat, {});
        const u64 last = requests_;
        while (started_ && !s.underWay.empty() && *s.underWay.begin() <= last) co_await pause(kRepeatAfter);
        co_await pause(kRepeatAfter);
        deliver(shard, news);
    }
    s.repeating = false;
    co_return Ok{};
}

} // namespace skua::client
