#include "blocks/work/balance.h"

#include <algorithm>
#include <cmath>

namespace skua::blocks {

namespace {

constexpr double kBegin = 0.10, kEnd = 0.05; // of the capacity
constexpr std::size_t kMostSources = 16;
constexpr u64 kPart = 4; // of the difference is taken at once

} // namespace

Wanted wantedBy(const Fill& disk, const std::vector<Fill>& others, bool filling) {
    Wanted wanted;
    std::vector<Fill> fuller;
    bool begin = filling;
    for (const Fill& other : others) {
        if (other.disk == disk.disk || other.capacity == 0 || other.disk_class != disk.disk_class) continue;
        const double gap = other.share() - disk.share();
        begin = begin || gap > kBegin;
        if (gap > kEnd) fuller.push_back(other);
    }
    if (!begin || disk.capacity == 0) return wanted;
    std::ranges::sort(fuller, [](const Fill& a, const Fill& b) { return a.share() > b.share(); });
    if (fuller.size() > kMostSources) fuller.resize(kMostSources);
    for (const Fill& other : fuller) {
        // So many bytes make both equally full.
        const double level =
            (other.share() - disk.share()) / (1 / static_cast<double>(other.capacity) + 1 / static_cast<double>(disk.capacity));
        const u64 bytes = static_cast<u64>(std::llround(level));
        wanted.from.push_back({other.disk, static_cast<u32>(other.share() * 100), bytes});
        wanted.bytes = std::max(wanted.bytes, bytes / kPart);
    }
    return wanted;
}

} // namespace skua::blocks
