#include "client/space_wait.h"

#include <algorithm>
#include <utility>
#include "client/client.h"
#include "client/space.h"
#include "core/base/log.h"

namespace skua::client {

namespace {
constexpr u64 kWorthFreeing = 1u << 20;
constexpr u64 kLookForRoom = 500 * kMillisecond;
constexpr u64 kOutlookLasts = 2 * kSecond, kOutlookWithin = 2 * kSecond;
} // namespace

void SpacePatience::hear(Monotonic now, const SpaceOutlook& outlook) {
    const bool shrinks = outlook.bytes + kWorthFreeing <= outlook_.bytes || outlook.garbage_blocks < outlook_.garbage_blocks;
    const bool under_way = shrinks && now.value < heardAt_.value + kReaction;
    const bool anything = std::max(outlook.bytes, outlook_.bytes) >= kWorthFreeing || now < expectedUntil_;
    if ((under_way && anything) || (outlook.soon && outlook.bytes >= kWorthFreeing)) expectedUntil_ = {now.value + kReaction};
    hopelessBytes_ = std::min(hopelessBytes_, outlook.bytes);
    if (outlook.bytes >= hopelessBytes_ + kWorthFreeing) hopelessUntil_ = {};
    outlook_ = outlook;
    heardAt_ = now;
}

bool SpacePatience::worthWaiting(Monotonic since, Monotonic now) {
    if (now < hopelessUntil_) return false;
    const u64 waited = now.value - since.value;
    const bool may_begin = outlook_.bytes >= kWorthFreeing && waited < kReaction;
    if ((may_begin || now < expectedUntil_) && waited < kLongest) return true;
    hopelessUntil_ = {now.value + kAfterFailure};
    hopelessBytes_ = outlook_.bytes;
    return false;
}

Task<> SpaceWait::askShards() {
    const WaitingSpace waiting = co_await askWaitingSpace(client_);
    const auto usage = co_await client_.metadata.usage();
    heardAt_ = client_.clock.now();
    if (usage) {
        SpaceOutlook outlook;
        // Below level 5, shards name no time, and free nothing early.
        outlook.bytes = waiting.replaced_bytes + (waiting.past_in_ns ? usage->past_bytes : 0);
        outlook.garbage_blocks = usage->garbage_blocks;
        outlook.soon = (waiting.past_in_ns && *waiting.past_in_ns <= kMinute) ||
                       (waiting.replaced_bytes > 0 && waiting.replaced_for_ns <= kMinute);
        patience_.hear(heardAt_, outlook);
    }
    asking_ = false;
    heard_.pulse();
    co_return Ok{};
}

void SpaceWait::explain() {
    const Monotonic now = client_.clock.now();
    if (now < std::exchange(explainAgain_, Monotonic{now.value + kMinute})) return;
    const std::string why = "the disks are full until past versions or replaced blocks have been freed";
    if (tell) tell(why);
    else log::warn("writers wait, because {}", why);
}

Task<bool> SpaceWait::pause(Monotonic since) {
    Clock& clock = client_.clock;
    if (stopped_ || clock.now().value - since.value >= client_.options.space_wait_ns) co_return false;
    // A new writer always asks, because it may just have removed files. It does not depend on shards that are away.
    if (heardAt_ <= since || clock.now().value >= heardAt_.value + kOutlookLasts) {
        if (!std::exchange(asking_, true)) client_.services.background().spawn(askShards());
        if (asking_) {
            auto answer = heard_.wait(clock, kOutlookWithin);
            (void)co_await answer;
        }
    }
    if (!patience_.worthWaiting(since, clock.now())) co_return false;
    explain();
    Sleep nap(clock, kLookForRoom);
    co_await nap;
    co_await client_.services.freshenRoom(0);
    co_return true;
}

} // namespace skua::client
