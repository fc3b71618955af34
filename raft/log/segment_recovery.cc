#include "raft/log/segment_recovery.h"

#include <algorithm>

namespace skua::raft {

SegmentRecovery recoverSegments(u64 log, std::vector<SegmentBytes> segments, u64 newest,
                                const std::function<void(const Record&)>& visit) {
    SegmentRecovery found;
    std::sort(segments.begin(), segments.end(), [](const auto& a, const auto& b) { return a.number < b.number; });
    for (const SegmentBytes& s : segments) found.closed.insert(s.number);
    if (!segments.empty()) found.next = segments.back().number + 1;
    Scan& scan = found.scan = scanLog(log, segments, visit);
    for (const u64 s : found.closed)
        if (!scan.unwritten.contains(s)) found.last = s;
    if (newest > found.last && !found.closed.contains(newest) && !scan.corrupt) {
        scan.corrupt = true;
        scan.trouble = "segment " + std::to_string(newest) + " is missing, the last one that was written to";
        for (const auto& [group, _] : scan.running) scan.suspect.insert(group);
    }
    return found;
}

} // namespace skua::raft
