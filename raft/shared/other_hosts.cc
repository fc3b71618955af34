#include "raft/shared/other_hosts.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

namespace skua::raft {

namespace {
constexpr std::size_t kMostHosts = 8'192;
constexpr u64 kClockHeardNs = 10 * kSecond;         // a clock that was heard counts so long
constexpr u64 kHeardNs = 2 * kSecond;               // what a host said of its room holds so long
constexpr u64 kSettleNs = kMinute;                  // after a start, or after a jump, a clock may still be set right
constexpr Wall kFirstWall{1'735'689'600 * kSecond}; // 2025: a clock that shows less has lost its time

bool near(i64 a, i64 b) { return std::max(a, b) - std::min(a, b) <= static_cast<i64>(kMinute); }
Wall moved(Wall wall, i64 by) {
    if (by < 0) return Wall{wall.value - std::min(wall.value, static_cast<u64>(-by))};
    return Wall{wall.value + static_cast<u64>(by)};
}
} // namespace

void OtherHosts::hear(Moment now, ServerId from, Wall wall, bool low) {
    if (!hosts_.contains(from) && hosts_.size() >= kMostHosts) return;
    Host& host = hosts_[from];
    host = {now.monotonic, difference(wall, now.wall), low};
    // A vote may make us a leader at once, and its first entry has a time.
    if (!near(host.ahead, 0) || !clocksAgree_) compareClocks(now.monotonic);
}

void OtherHosts::tick(Moment now) {
    const i64 base = difference(now.wall, Wall{now.monotonic.value});
    const bool first = clockSetAt_.value == 0;
    const i64 jump = base - wallBase_;
    wallBase_ = base;
    if (first || std::abs(jump) > static_cast<i64>(kSecond)) clockSetAt_ = now.monotonic;
    if (!first && jump > static_cast<i64>(kDoubtfulJump)) doubtUntil_ = Monotonic{now.monotonic.value + kDoubtNs};
    compareClocks(now.monotonic);
}

void OtherHosts::compareClocks(Monotonic now) {
    std::vector<i64> ahead{0}; // our own, and those that were heard lately
    for (const auto& [_, host] : hosts_)
        if (now.value <= host.at.value + kClockHeardNs) ahead.push_back(host.ahead);
    std::sort(ahead.begin(), ahead.end());
    auto most = [&](i64 at) {
        return 2 * std::count_if(ahead.begin(), ahead.end(), [at](i64 a) { return near(a, at); }) > std::ssize(ahead);
    };
    earlier_ = ahead[(ahead.size() - 1) / 2];
    later_ = ahead[ahead.size() / 2];
    clocksAgree_ = most(0);
    mostAgree_ = clocksAgree_ || most(earlier_) || most(later_);
    // A follower hears only leaders. What it found out while it led holds until a leader's clock agrees with its own.
    clockIsWrong_ = !clocksAgree_ && (mostAgree_ || clockIsWrong_);
}

// Of two clocks that differ nobody knows which one is right. The earlier one does no harm, unless the group was further already.
Moment OtherHosts::clockFor(Wall latest, Moment now) const {
    if (clocksAgree_) return now;
    const Wall earlier = moved(now.wall, earlier_);
    return {now.monotonic, earlier.value + kMinute < latest.value ? moved(now.wall, later_) : earlier};
}

bool OtherHosts::isBack(Wall latest, Moment clock) const {
    return clock.wall.value + kMinute < latest.value && clock.wall >= kFirstWall && mostAgree_ && clockSetAt_.value != 0 &&
           clock.monotonic.value >= clockSetAt_.value + kSettleNs;
}

bool OtherHosts::isOff(const Host& host) const { return mostAgree_ && !near(host.ahead, clocksAgree_ ? 0 : earlier_); }

bool OtherHosts::low(ServerId host) const {
    auto at = hosts_.find(host);
    return at != hosts_.end() && at->second.low;
}

bool OtherHosts::clockIsOff(ServerId host) const {
    auto at = hosts_.find(host);
    return at != hosts_.end() && isOff(at->second);
}

bool OtherHosts::mayLead(ServerId host, Monotonic now) const {
    auto at = hosts_.find(host);
    return at != hosts_.end() && !at->second.low && !isOff(at->second) && now.value <= at->second.at.value + kHeardNs;
}

} // namespace skua::raft
