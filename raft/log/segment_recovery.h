// What a start makes of the segments that it finds, purely: which records count, which files go, where to go on.
#pragma once

#include "raft/log/segment_scan.h"

namespace skua::raft {

struct SegmentRecovery {
    Scan scan;
    std::set<u64> closed; // all there are; nothing is appended to them
    u64 last = 0;         // that anything was written to
    u64 next = 1;         // number of the segment that a start makes, which cuts what was torn
};
// In any order. `newest` was named before anything was written to it; 0: not known. Visits every good record, in order.
SegmentRecovery recoverSegments(u64 log, std::vector<SegmentBytes> segments, u64 newest,
                                const std::function<void(const Record&)>& visit);

} // namespace skua::raft
