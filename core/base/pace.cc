#include "core/base/pace.h"

#include <algorithm>
#include <array>

namespace skua {

namespace {
// A sample needs one of the two, because a few small operations say little.
constexpr u64 kEnoughWorkNs = 40 * kMillisecond, kEnoughBusyNs = 500 * kMillisecond;
} // namespace

void PaceMeter::add(Monotonic began, Monotonic ended, u64 reference_ns, u64 peer) {
    const u64 busy = ended.value - std::min(ended.value, std::max(began, counted_).value);
    counted_ = ended;
    busyNs_ += busy;
    open_.busy_ns += busy;
    open_.reference_ns += reference_ns;
    if (peer == open_.peer) open_.lead_ns += busy;
    else if (busy <= open_.lead_ns) open_.lead_ns -= busy;
    else std::tie(open_.peer, open_.lead_ns) = std::pair(peer, busy - open_.lead_ns);

    if (open_.reference_ns < kEnoughWorkNs && open_.busy_ns < kEnoughBusyNs) return;
    if (!samples_.empty() && ended.value < samples_.back().ended.value + kSecond) return;
    const u64 permille = std::clamp<u64>(open_.busy_ns * 1000 / std::max<u64>(open_.reference_ns, 1), 1, ~u32{0});
    samples_.push_back({ended, {static_cast<u32>(permille), 2 * open_.lead_ns > open_.busy_ns ? open_.peer : 0}});
    if (samples_.size() > kSamples) samples_.pop_front();
    open_ = {};
}

Pace PaceMeter::pace(Monotonic now) const {
    if (samples_.size() < kSamples || now.value > samples_.front().ended.value + kMemoryNs) return {};
    std::array<Pace, kSamples> paces;
    std::ranges::transform(samples_, paces.begin(), &Sample::pace);
    std::ranges::sort(paces, {}, &Pace::permille);
    return paces[kSamples / 2];
}

} // namespace skua
