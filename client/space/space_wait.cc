#include "client/space/space_wait.h"

#include <fmt/format.h>
#include "client/client.h"
#include "core/base/log.h"

namespace skua::client {

namespace {
constexpr u64 kWorthFreeing = 1u << 20;
// A database that fills the disks replaces a few blocks on its way. Waiting for those would only delay ENOSPC by minutes.
constexpr u64 kReplacedWorthFreeing = 32u << 20;
constexpr u64 kWorthACheck = 64u << 20;
constexpr u64 kLookForRoom = 500 * kMillisecond;
constexpr u64 kOutlookLasts = kSecond, kOutlookWithin = 5 * kSecond;
} // namespace

void SpacePatience::hear(Monotonic now, const SpaceOutlook& outlook) {
    const bool shrinks = outlook.bytes + kWorthFreeing <= outlook_.bytes || outlook.garbage_blocks < outlook_.garbage_blocks;
    const bool under_way = shrinks && now.value < heardAt_.value + kErasure;
    const bool anything = std::max(outlook.bytes, outlook_.bytes) >= kWorthFreeing || now < expectedUntil_;
    if ((under_way && anything) || (outlook.soon && outlook.bytes >= kWorthFreeing)) expectedUntil_ = {now.value + kErasure};
    hopelessBytes_ = std::min(hopelessBytes_, outlook.bytes);
    if (outlook.bytes >= hopelessBytes_ + kWorthFreeing || outlook.disks_up > outlook_.disks_up) hopelessUntil_ = {};
    outlook_ = outlook;
    heardAt_ = now;
}

bool SpacePatience::spaceIsComing(Monotonic since, Monotonic now) const {
    return now >= hopelessUntil_ && now < expectedUntil_ && now.value - since.value < limit_;
}

bool SpacePatience::worthWaiting(Monotonic since, Monotonic now) {
    if (now < hopelessUntil_) return false;
    const bool may_begin = outlook_.bytes >= kWorthFreeing && now.value - since.value < std::min(kNotice, limit_);
    if (may_begin || spaceIsComing(since, now)) return true;
    hopelessUntil_ = {now.value + kAfterFailure};
    hopelessBytes_ = outlook_.bytes;
    return false;
}

Task<Result<>> SpaceWait::askShards() {
    const WaitingSpace waiting = co_await askWaitingSpace(client_);
    const auto usage = co_await client_.metadata.usage();
    const Monotonic now = client_.clock.now();
    askAgain_ = {now.value + kOutlookLasts};
    CO_TRY_OK(usage);
    SpaceOutlook outlook;
    // A single moved block can occupy space that fallocate() has promised.
    const bool reserved = client_.claims.active() || (reservedDataWaits && reservedDataWaits());
    const u64 replaced = reserved || waiting.replaced_bytes >= kReplacedWorthFreeing ? waiting.replaced_bytes : 0;
    // Below level 5, shards name no time, and free nothing early.
    outlook.bytes = replaced + (waiting.past_in_ns ? usage->past_bytes : 0);
    outlook.garbage_blocks = usage->garbage_blocks;
    outlook.soon = (waiting.past_in_ns && *waiting.past_in_ns <= kMinute) || (replaced > 0 && waiting.replaced_for_ns <= kMinute);
    outlook.disks_up = spaceOnDisks(client_.cluster, FullSpan(client_.cluster.defaultPolicy())).disks_up;
    patience_.hear(now, outlook);
    co_return Ok{};
}

bool SpaceWait::writersWait() const { return client_.clock.now() < waitsUntil_; }

Task<> SpaceWait::rest() {
    waitsUntil_ = {client_.clock.now().value + kLookForRoom + kOutlookLasts};
    if (const Monotonic now = client_.clock.now(); now >= explainAgain_) {
        explainAgain_ = {now.value + kMinute};
        const std::string why = "the disks are full, and past versions may be purged early to make room";
        if (tell) tell(why);
        else log::warn("writers are waiting: {}", why);
    }
    co_await sleepFor(client_.clock, kLookForRoom);
    co_await client_.services.freshenRoom(0);
}

Task<Result<>> SpaceWait::admit(u64 bytes, FullSpan span) {
    for (const Monotonic since = client_.clock.now();;) {
        const auto admitted = co_await client_.claims.admit(bytes, span);
        if (admitted) co_return admitted;
        const bool again = co_await pause(since);
        if (!again) co_return admitted;
    }
}

Task<bool> SpaceWait::pause(Monotonic since) {
    if (stopped_) co_return false;
    // An outlook from before this shortage may lack the replaced blocks that have taken the reserved space.
    if (askAgain_.value < since.value + kOutlookLasts && reservedDataWaits && reservedDataWaits()) askAgain_ = {};
    // It waits long enough for a change of leader. A shard that stays away delays writers only once.
    if (client_.clock.now() >= askAgain_ || outlookAsked_.underWay()) {
        if (writersWait()) waitsUntil_ = {client_.clock.now().value + kOutlookWithin + kLookForRoom};
        auto answer = outlookAsked_.ask(client_.clock, client_.services.background(), kOutlookWithin, askShards());
        (void)co_await std::move(answer);
    }
    if (!patience_.worthWaiting(since, client_.clock.now())) co_return false;
    co_await rest();
    co_return true;
}

Task<bool> SpaceWait::pauseForParity(Monotonic since) {
    // It does not ask the shards, so it ends soon although one disk may stay full.
    if (stopped_ || !patience_.spaceIsComing(since, client_.clock.now())) co_return false;
    co_await rest();
    co_return true;
}

// It refuses only clear cases. Free space is known only while no disk is away or erasing.
Task<Result<>> SpaceWait::checkFile(Policy policy, u64 bytes) {
    const FullSpan span(policy);
    if (bytes < kWorthACheck || bytes <= spaceOnDisks(client_.cluster, span).free_logical) co_return Ok{};
    const WaitingSpace waiting = co_await askWaitingSpace(client_);
    const auto usage = co_await client_.metadata.usage();
    if (!usage || usage->garbage_blocks > 0 || usage->past_bytes == 0) co_return Ok{};
    (void)co_await client_.cluster.refresh();
    const FsSpace space = spaceOnDisks(client_.cluster, span);
    // The schemes of past versions are not known. This takes the map's scheme or the average of all files, whichever frees more.
    const double raw_per_byte = static_cast<double>(space.used) / static_cast<double>(usage->bytes + usage->past_bytes);
    const auto raw = static_cast<u64>(raw_per_byte * static_cast<double>(usage->past_bytes));
    const u64 past = std::max(raw / span.geometry.blocks() * span.geometry.data,
                              inSameSpace(usage->past_bytes, FullSpan(client_.cluster.defaultPolicy()), span));
    const u64 most = space.free_logical + past + waiting.replaced_bytes;
    if (space.disks_up < space.disks || bytes <= most + most / 4) co_return Ok{};
    co_return Error(Code::NoSpace, fmt::format("the file has {} MiB, but only {} MiB would fit even without past versions; "
                                               "remove files, or add disks",
                                               bytes >> 20, most >> 20));
}

} // namespace skua::client
