// Finds the disks and the block servers that are much slower than the others, for `skua status`, the web page and the metrics.
//
// Each block server measures its own disks and its network link (core/base/pace.h). A part is slow if it needs kMuchSlower times
// as long as the median of at least two comparable ones. Disks are comparable if they have the same class. Links are comparable
// if the same client caused most of their traffic, or if no single one did, so that a slow client accuses no server. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>
#include "core/base/pace.h"

namespace skua {

inline constexpr u32 kMuchSlower = 4;

// The time that a sound hard disk needs for a request. It is the reference for the pace of disks.
constexpr u64 hardDiskNs(u64 seeks, u64 bytes) { return seeks * 8 * kMillisecond + bytes * 5; }

struct DiskPace {
    BlockServiceId disk;
    std::string disk_class;
    Pace pace;
    FIELDS(disk, disk_class, pace)
};
// What one block server has measured.
struct Paces {
    std::vector<DiskPace> disks;
    Pace link;
    FIELDS(disks, link)
};

struct SlowPart {
    std::string server;
    BlockServiceId disk; // 0: the server's link
    u32 times = 0;       // as long as the others
    // Whole sentences that follow the server's name, and say what to do.
    std::string text() const;
};
// The key of the map is the server's name.
std::vector<SlowPart> slowParts(const std::map<std::string, Paces>& servers);

} // namespace skua
