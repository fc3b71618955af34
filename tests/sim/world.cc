#include "tests/sim/world.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>

namespace skua::sim {

namespace {
constexpr std::size_t kLately = 50;
}

void World::at(u64 when, std::function<void()> what) {
    events_.push_back({{std::max(when, now_), ++order_}, std::move(what)});
    std::ranges::push_heap(events_, std::greater(), &Event::key);
}

World::Key World::next() const {
    return std::min(events_.empty() ? kNever : events_.front().key, timers_.empty() ? kNever : timers_.begin()->first);
}

void World::fireFirstTimer() {
    const Armed first = timers_.extract(timers_.begin()).mapped();
    if (first.clock->stopped_until_ <= now_) return first.clock->fire(*first.timer);
    first.clock->where_[first.timer] = timers_.emplace(Key{first.clock->stopped_until_, ++order_}, first).first;
}

bool World::step() {
    ReadyQueue::drain();
    const Key first = next();
    if (first == kNever) return false;
    now_ = first.first;
    events++;
    std::function<void()> what; // What it has captured lives until the coroutines that it wakes have run.
    if (events_.empty() || events_.front().key != first) {
        fireFirstTimer();
    } else {
        std::ranges::pop_heap(events_, std::greater(), &Event::key);
        what = std::move(events_.back().what);
        events_.pop_back();
        what();
    }
    ReadyQueue::drain();
    return true;
}

void World::runUntil(u64 when) {
    while (next().first <= when && step()) {}
    now_ = std::max(now_, when);
}

bool World::runUntil(const std::function<bool()>& done, u64 limit_ns) {
    const u64 end = now_ + limit_ns;
    while (!done()) {
        if (now_ > end || !step()) return false;
    }
    return true;
}

void World::line(std::string text) {
    for (const char c : text) print_ = (print_ ^ static_cast<u8>(c)) * 1099511628211ull;
    print_ ^= now_;
    std::string whole = fmt::format("{:14.6f} {}", static_cast<double>(now_) / 1e9, text);
    if (trace_) std::printf("%s\n", whole.c_str());
    lately_.push_back(std::move(whole));
    if (lately_.size() > kLately) lately_.pop_front();
}

void World::tellEnd(const char* why) {
    if (!current_) return;
    const World& w = *current_;
    if (!w.trace_)
        for (const auto& line : w.lately_) std::printf("%s\n", line.c_str());
    std::printf("seed %llu failed after %.6f s: %s\n", static_cast<unsigned long long>(w.seed_),
                static_cast<double>(w.now_) / 1e9, why);
    std::printf("replay it with: make sim SEED=%llu TRACE=1%s\n", static_cast<unsigned long long>(w.seed_), replay_flags.c_str());
    std::fflush(stdout);
}

void World::fail(const std::string& why) {
    tellEnd(why.c_str());
    std::_Exit(1);
}

NodeClock::~NodeClock() { CHECK(where_.empty()); }

Monotonic NodeClock::now() {
    const u64 passed = world_.now() - from_;
    return Monotonic{base_ + static_cast<u64>(static_cast<__int128>(passed) * (1'000'000 + rate_ppm_) / 1'000'000)};
}

Wall NodeClock::wall() { return Wall{static_cast<u64>(static_cast<i64>(kBegin + world_.now()) + wall_offset_)}; }

void NodeClock::insert(Timer& t) {
    const u64 local = at(t).value > base_ ? at(t).value - base_ : 0;
    const u64 passed =
        static_cast<u64>((static_cast<__int128>(local) * 1'000'000 + 1'000'000 + rate_ppm_ - 1) / (1'000'000 + rate_ppm_));
    const World::Key key{std::max(from_ + passed, world_.now()), ++world_.order_};
    where_[&t] = world_.timers_.emplace(key, World::Armed{&t, this}).first;
}

void NodeClock::remove(Timer& t) {
    auto found = where_.find(&t);
    if (found == where_.end()) return;
    world_.timers_.erase(found->second);
    where_.erase(found);
}

void NodeClock::fire(Timer& t) {
    where_.erase(&t);
    setFired(t);
    t.fire();
}

} // namespace skua::sim
