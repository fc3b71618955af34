#include "tests/sim/machines/log_disk.h"

#include <algorithm>
#include <utility>
#include "raft/log/segment_log.h"

namespace skua::sim {

namespace {

std::size_t withoutPadding(std::string_view pages) {
    static constexpr char kZeros[64]{};
    while (pages.ends_with(std::string_view(kZeros, sizeof kZeros))) pages.remove_suffix(sizeof kZeros);
    return pages.find_last_not_of('\0') + 1;
}

} // namespace

std::string LogDisk::recover(u64 log, u64 segment_bytes, raft::SegmentWriter::State state,
                             const std::function<void(const raft::Record&)>& visit) {
    std::vector<raft::SegmentBytes> segments;
    for (const auto& [number, bytes] : files_) segments.emplace_back(number, bytes);
    const raft::SegmentRecovery found = raft::recoverSegments(log ^ wrongId_, std::move(segments), extent_, visit);
    writer_.reset();
    underWay_.clear();
    for (const auto& laid : std::exchange(late_, {}))
        if (files_.contains(laid.segment)) put(laid, 0, laid.pages.size());
    if (found.scan.corrupt) return found.scan.trouble;
    segmentBytes_ = segment_bytes;
    writer_.emplace(log, raft::SegmentLogOptions().segment_bytes, std::move(state));
    writer_->startAfter(found);
    if (found.scan.unwritten.contains(extent_.newest)) noteProgress();
    for (const u64 s : found.scan.unwritten)
        if (writer_->drop(s)) files_.erase(s);
    writer_->openSegment(found.next, segmentBytes_);
    files_[found.next].resize(raft::kLogPage);
    return {};
}

void LogDisk::write(World& world, std::vector<raft::RecordToWrite> records) {
    UnderWay u;
    u.synced = writer_->durable();
    u.mark = records.empty();
    raft::SegmentWriter::Laid& laid = u.laid;
    auto fit = writer_->lay(records, laid);
    if (fit == raft::SegmentWriter::Fit::kNextSegment) {
        world.count("log segments filled");
        // As in an idle server, segments are small unless a write needs more.
        writer_->forgetIfEmpty();
        writer_->openSegment(writer_->segment() + 1, std::max<u64>(segmentBytes_, 2 * raft::pagesFor(raft::writeBytes(records))));
        files_[writer_->segment()].resize(raft::kLogPage);
        fit = writer_->lay(records, laid);
    }
    if (fit != raft::SegmentWriter::Fit::kHere)
        world.fail(fmt::format("a write of {} bytes is too large for the log", raft::writeBytes(records)));
    if (laid.at == 0) noteProgress();
    underWay_.push_back(std::move(u));
}

void LogDisk::put(const raft::SegmentWriter::Laid& laid, std::size_t from, std::size_t bytes) {
    std::string& file = files_[laid.segment];
    if (file.size() < laid.at + laid.pages.size()) file.resize(laid.at + laid.pages.size());
    laid.pages.copy(file.data() + laid.at + from, bytes, from);
}

void LogDisk::landed() {
    const UnderWay u = std::move(underWay_.front());
    underWay_.pop_front();
    put(u.laid, 0, u.laid.pages.size());
    there_.push_back({u.laid.number, u.laid.segment, u.laid.at, withoutPadding(u.laid.pages)});
    synced_ = u.synced;
    writer_->finished(u.laid.number);
    if (u.mark) writer_->marked(u.synced);
}

void LogDisk::crash(World& world) {
    for (const auto& [laid, synced, mark] : underWay_) {
        const u64 fate = world.random.below(4);
        if (fate == 0) {
            if (world.random.oneIn(2)) late_.push_back(laid);
            continue;
        }
        if (fate == 1) {
            put(laid, 0, laid.pages.size());
            continue;
        }
        std::size_t there = 0, sectors = laid.pages.size() / kSector;
        for (std::size_t i = 0; i < sectors; i++)
            if (world.random.oneIn(2)) put(laid, i * kSector, kSector), there++;
        if (there > 0 && there < sectors) world.count("fault torn log write");
        if (fate == 3) {
            std::string& file = files_[laid.segment];
            if (file.size() < laid.at + laid.pages.size()) continue;
            world.count("fault flipped byte in an unacknowledged log write");
            file[laid.at + world.random.below(laid.pages.size())] ^= static_cast<char>(1u << world.random.below(8));
        }
    }
    underWay_.clear();
    writer_.reset();
}

std::vector<u64> LogDisk::closed() const {
    if (!writer_) return {};
    return {writer_->closed().begin(), writer_->closed().end()};
}

void LogDisk::drop(const std::vector<u64>& segments) {
    for (const u64 s : segments)
        if (writer_->drop(s)) {
            files_.erase(s);
            std::erase_if(there_, [&](const There& t) { return t.segment == s; });
        }
    noteProgress();
}

std::size_t LogDisk::bytes() const {
    std::size_t all = 0;
    for (const auto& [_, bytes] : files_) all += bytes.size();
    return all;
}

std::optional<LogDisk::Flip> LogDisk::flip(World& world) {
    std::size_t durable = 0;
    while (durable < there_.size() && there_[durable].number <= synced_) durable++;
    if (durable == 0) return std::nullopt;
    const There& t = there_[world.random.below(durable)];
    const Flip flip{t.segment, t.at + world.random.below(t.bytes)};
    files_[flip.segment][flip.at] ^= static_cast<char>(1u << world.random.below(8));
    return flip;
}

std::optional<std::string> LogDisk::loseWrites(u64 choice) {
    if (there_.empty() || there_.back().segment != extent_.newest) return std::nullopt;
    const There last = there_.back();
    extent_.durable = last.number;
    std::string& newest = files_[last.segment];
    there_.clear();
    lost_ = true;
    switch (choice % 6) {
        case 0: newest.clear(); return "its last segment is empty";
        case 1: newest.assign(newest.size(), '\0'); return "its last segment is all zeros";
        case 2: newest.resize(last.at); return "its last write is cut off";
        case 3:
            wrongId_ = 1;
            extent_ = {};
            return "its id in FORMAT is wrong";
        case 4:
            if (extent_.oldest == 0) break;
            files_.erase(extent_.oldest);
            return "its first segment is missing";
    }
    files_.erase(last.segment);
    return "its last segment is missing";
}

} // namespace skua::sim
