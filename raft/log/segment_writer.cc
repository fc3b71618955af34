#include "raft/log/segment_writer.h"

#include <algorithm>
#include <iterator>

namespace skua::raft {

void SegmentWriter::startAfter(const SegmentRecovery& found) {
    running_ = found.scan.running;
    closed_ = found.closed;
    lastWrite_ = durable_ = marked_ = found.scan.last_write;
    segment_ = found.next - 1;
    newest_ = found.last;
    for (const u64 segment : found.scan.used) firstWrites_[segment] = 0;
}

bool SegmentWriter::drop(u64 segment) {
    if (closed_.erase(segment) == 0) return false;
    firstWrites_.erase(segment);
    return true;
}

LogExtent SegmentWriter::extent() const {
    const bool begins = !firstWrites_.empty() && firstWrites_.begin()->second <= durable_;
    return {.newest = newest_, .oldest = begins ? firstWrites_.begin()->first : 0, .durable = durable_};
}

void SegmentWriter::openSegment(u64 segment, u64 bytes) {
    if (open_) closed_.insert(segment_);
    open_ = true;
    segment_ = segment;
    segmentBytes_ = bytes != 0 ? bytes : fullBytes_;
    at_ = 0;
}

SegmentWriter::Fit SegmentWriter::lay(std::vector<RecordToWrite>& records, Laid& out) {
    const bool begins = at_ == 0;
    std::vector<RecordToWrite> states;
    if (begins)
        for (const auto& [group, running] : running_)
            if (running > 0) states.push_back({RecordKind::kState, group, running, state_ ? state_(group) : std::string()});
    const std::size_t bytes = writeBytes(states) + writeBytes(records) - writeBytes({});
    if (at_ + pagesFor(bytes) > segmentBytes_) return pagesFor(bytes) > fullBytes_ / 2 ? Fit::kTooLarge : Fit::kNextSegment;
    for (auto& r : records) r.running = ++running_[r.group];
    if (!states.empty()) {
        states.insert(states.end(), std::make_move_iterator(records.begin()), std::make_move_iterator(records.end()));
        records = std::move(states);
    }
    out.number = ++lastWrite_;
    out.segment = segment_;
    out.at = at_;
    out.pages = layOutWrite(log_, segment_, out.number, durable_, begins && first_, records);
    first_ = false;
    if (begins) firstWrites_[segment_] = beganAt_ = out.number;
    newest_ = segment_;
    at_ += out.pages.size();
    return Fit::kHere;
}

void SegmentWriter::finished(u64 number) {
    done_.insert(number);
    while (!done_.empty() && *done_.begin() == durable_ + 1) {
        durable_++;
        done_.erase(done_.begin());
    }
}

} // namespace skua::raft
