#include "raft/log/segment_recovery.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua::raft {

namespace {

// Only a write whose checksum holds is believed.
std::optional<WriteHead> firstWrite(const SegmentBytes& s) {
    const std::optional<WriteHead> head = headOf(s.read(0, kLogPage));
    if (!head || head->bytes > s.size) return std::nullopt;
    const std::string_view write = s.read(0, head->bytes);
    return write.size() == head->bytes && isSound(write) ? head : std::nullopt;
}

// Says why the segments are not the log that FORMAT and the extent describe. The result is empty if they are.
std::string mismatch(u64 log, const std::vector<SegmentBytes>& segments, const LogExtent& extent, const SegmentRecovery& found) {
    for (const SegmentBytes& s : segments) {
        if (s.size < kLogPage) {
            if (s.number == extent.newest) return fmt::format("segment {} is empty, the last one that was written to", s.number);
            continue;
        }
        const std::optional<WriteHead> place = firstWrite(s);
        if (place && place->log != log)
            return fmt::format(
                "segment {} belongs to log {:016x}, but the file FORMAT names log {:016x}; if that is a mistake, correcting it "
                "loses nothing",
                s.number, place->log, log);
        if (place && place->segment != s.number)
            return fmt::format("segment {} has the content of segment {}", s.number, place->segment);
    }
    const Scan& scan = found.scan;
    if (scan.corrupt) return scan.trouble;
    if (extent.newest > found.last && !found.closed.contains(extent.newest))
        return fmt::format("segment {} is missing, the last one that was written to", extent.newest);
    if (extent.durable > scan.last_write)
        return fmt::format("the log ends with write {}, but writes up to {} were durable", scan.last_write, extent.durable);
    if (extent.oldest != 0 && !scan.used.contains(extent.oldest))
        return fmt::format("segment {} is missing or empty, the first one of the log", extent.oldest);
    return {};
}

} // namespace

SegmentRecovery recoverSegments(u64 log, std::vector<SegmentBytes> segments, const LogExtent& extent,
                                const std::function<void(const Record&)>& visit) {
    SegmentRecovery found;
    std::sort(segments.begin(), segments.end(), [](const auto& a, const auto& b) { return a.number < b.number; });
    for (const SegmentBytes& s : segments) found.closed.insert(s.number);
    if (!segments.empty()) found.next = segments.back().number + 1;
    std::erase_if(segments, [&](const SegmentBytes& s) { return s.number < extent.oldest; });
    Scan& scan = found.scan = scanLog(log, segments, visit);
    for (const u64 s : found.closed)
        if (!scan.unwritten.contains(s)) found.last = s;
    scan.trouble = mismatch(log, segments, extent, found);
    scan.corrupt = !scan.trouble.empty();
    return found;
}

} // namespace skua::raft
