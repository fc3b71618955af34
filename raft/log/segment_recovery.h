// What a start makes of the segments that it finds, purely: which records count, which files go, where to go on.
#pragma once

#include "raft/log/segment_scan.h"

namespace skua::raft {

// What a log is known to contain. It is kept outside the segments, because a log that has lost its end looks like one that a
// crash has torn, and a log that has lost its beginning looks like one that was cut. A number that is 0 is not known.
struct LogExtent {
    u64 newest = 0;  // This segment exists. It is named before anything is written to it.
    u64 oldest = 0;  // The log begins with this segment. Older ones are being removed, and are not read.
    u64 durable = 0; // This write and all earlier ones were durable. Later ones may have been, too.
};

struct SegmentRecovery {
    Scan scan;
    std::set<u64> closed; // all there are; nothing is appended to them
    u64 last = 0;         // that anything was written to
    u64 next = 1;         // number of the segment that a start makes, which cuts what was torn
};
// The segments may be in any order. Visits every good record, in order.
SegmentRecovery recoverSegments(u64 log, std::vector<SegmentBytes> segments, const LogExtent& extent,
                                const std::function<void(const Record&)>& visit);

} // namespace skua::raft
