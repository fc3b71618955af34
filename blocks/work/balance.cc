#include "blocks/work/balance.h"

#include <algorithm>
#include <cmath>
#include <map>

namespace skua::blocks {

namespace {

// A clear gap is 4 % of a disk. Chance alone spreads small disks further, so for them it is 40 GB, up to 10 %.
constexpr double kLeastGap = 0.04, kMostGap = 0.10, kGapBytes = 40e9;
constexpr std::size_t kMostSources = 16;
constexpr u64 kPart = 4; // of the difference is taken at once

} // namespace

std::vector<Fill> fullestOf(const std::vector<Fill>& all) {
    std::map<std::string_view, std::vector<const Fill*>> classes;
    for (const Fill& fill : all)
        if (fill.capacity != 0) classes[fill.disk_class].push_back(&fill);
    std::vector<Fill> fullest;
    for (auto& [_, fills] : classes) {
        const auto end = fills.begin() + static_cast<i64>(std::min(fills.size(), kMostSources));
        std::ranges::nth_element(fills, end, std::greater(), &Fill::share);
        for (auto at = fills.begin(); at != end; ++at) fullest.push_back(**at);
    }
    return fullest;
}

Wanted wantedBy(const Fill& disk, const std::vector<Fill>& others, bool filling) {
    Wanted wanted;
    if (disk.capacity == 0) return wanted;
    const double clear = std::clamp(kGapBytes / static_cast<double>(disk.capacity), kLeastGap, kMostGap);
    std::vector<Fill> fuller;
    bool begin = filling;
    for (const Fill& other : others) {
        if (other.disk == disk.disk || other.capacity == 0 || other.disk_class != disk.disk_class) continue;
        const double gap = other.share() - disk.share();
        begin = begin || gap > clear;
        if (gap > clear / 2) fuller.push_back(other);
    }
    if (!begin) return wanted;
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
