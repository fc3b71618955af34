#include "client/meta/aliases.h"

namespace skua::client {

namespace {
constexpr int kShift = 36;
constexpr u32 kIndex = 1u << 24, kHigh = 2 * kIndex - 1;
constexpr u64 kKept = ~(u64{1} << 63 | u64{kHigh} << kShift); // type, shard, and the low bits of the counter
constexpr u32 kNewBetweenSweeps = 1u << 17;

// Backup programs store the numbers that come from this, so it must not change.
u64 scrambled(u64 value) {
    for (int round = 0; round < 3; round++) value = (value ^ value >> 32) * 0x9E3779B97F4A7C15ull;
    return value;
}
} // namespace

void Aliases::sweep() {
    sinceSweep_ = 0;
    for (auto at = slots_.begin(); at != slots_.end();) {
        const bool used = std::exchange(at->second.used, false);
        if (!used) numbers_.erase(at->second.range);
        at = used ? std::next(at) : slots_.erase(at);
    }
}

u64 Aliases::aliasOf(const Scope& scope, u64 id) {
    if (id == 0) return 0;
    const Range range{scope, static_cast<u32>(id >> kShift) & kHigh};
    auto known = numbers_.find(range);
    if (known == numbers_.end()) {
        if (++sinceSweep_ == kNewBetweenSweeps) sweep();
        const u32 kind = scope.snapshot == SnapshotId{} ? kIndex : 0;
        while (slots_.contains(kind | ++last_ % kIndex)) continue;
        known = numbers_.emplace(range, kind | last_ % kIndex).first;
    }
    slots_[known->second] = {range};
    return u64{1} << 63 | u64{known->second} << kShift | (id & kKept);
}

std::optional<Aliases::Meaning> Aliases::meaningOf(u64 alias) {
    const auto slot = slots_.find(static_cast<u32>(alias >> kShift) & kHigh);
    if (!isAlias(alias) || slot == slots_.end()) return std::nullopt;
    slot->second.used = true;
    return Meaning{slot->second.range.first, u64{slot->second.range.second} << kShift | (alias & kKept)};
}

u64 Aliases::shownNumber(u64 id) {
    const auto meaning = isAlias(id) ? meaningOf(id) : std::nullopt;
    if (!meaning) return id;
    const u64 mask = scrambled(scrambled(meaning->scope.volume.value) + meaning->scope.snapshot.value);
    return u64{1} << 63 | (meaning->id ^ mask);
}

} // namespace skua::client
