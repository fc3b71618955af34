// What a start makes of the files that power cuts leave.
#include "raft/log/segment_recovery.h"
#include <gtest/gtest.h>
#include "core/base/random.h"
#include "raft/log/segment_writer.h"

namespace skua::raft {
namespace {

constexpr u64 kLog = 77;
const GroupId kA = groupOf(ShardId{0});

// One life of a log after the other, each of which a power cut ends soon: in a write, or while old segments are removed.
class PowerCuts {
public:
    explicit PowerCuts(u64 seed) : random_(seed) {}
    // Returns what the start complains of.
    std::string live() {
        std::vector<SegmentBytes> segments;
        for (const auto& [number, bytes] : files_) segments.emplace_back(number, bytes);
        const SegmentRecovery found = recoverSegments(kLog, std::move(segments), extent_, [](const Record&) {});
        if (found.scan.corrupt) return found.scan.trouble;
        if (found.scan.last_write < acknowledged_) return "an acknowledged write is lost";
        SegmentWriter writer(kLog, kBytes, {});
        writer.startAfter(found);
        if (found.scan.unwritten.contains(extent_.newest)) extent_ = writer.extent();
        for (const u64 s : found.scan.unwritten)
            if (writer.drop(s)) files_.erase(s);
        begin(writer, found.next);
        for (u64 n = random_.oneIn(2) ? 0 : random_.below(5); n > 0; n--) {
            const SegmentWriter::Laid laid = lay(writer);
            files_[laid.segment].replace(laid.at, laid.pages.size(), laid.pages);
            writer.finished(acknowledged_ = laid.number);
            if (random_.oneIn(2)) extent_ = writer.extent();
        }
        if (writer.begun() && random_.oneIn(2)) cutPartly(writer);
        for (u64 n = random_.below(3); n > 0; n--) tear(lay(writer));
        return {};
    }

private:
    static constexpr u64 kBytes = 4 * kLogPage;
    void begin(SegmentWriter& writer, u64 segment) {
        writer.openSegment(segment);
        files_[segment].assign(kBytes, '\0');
    }
    SegmentWriter::Laid lay(SegmentWriter& writer) {
        std::vector<RecordToWrite> records{{RecordKind::kEntry, kA, 0, std::string(random_.between(1, 6000), 'e')}};
        SegmentWriter::Laid laid;
        while (writer.lay(records, laid) != SegmentWriter::Fit::kHere) begin(writer, writer.segment() + 1);
        if (laid.at == 0) extent_ = writer.extent();
        return laid;
    }
    void cutPartly(SegmentWriter& writer) {
        const std::set<u64> closed = writer.closed();
        for (const u64 s : closed) writer.drop(s);
        extent_ = writer.extent();
        for (auto s = closed.begin(); s != closed.end() && !random_.oneIn(3); ++s) files_.erase(*s);
    }
    void tear(const SegmentWriter::Laid& laid) {
        const u64 fate = random_.below(3); // whole, in some sectors, or not at all
        for (std::size_t at = 0; at < laid.pages.size() && fate != 2; at += 512)
            if (fate == 0 || random_.oneIn(2)) files_[laid.segment].replace(laid.at + at, 512, laid.pages, at, 512);
    }

    Random random_;
    std::map<u64, std::string> files_;
    LogExtent extent_;
    u64 acknowledged_ = 0;
};

TEST(SegmentRecovery, PowerCutsInARowNeverMakeASoundLogLookDamaged) {
    for (u64 seed = 1; seed <= 3000; seed++) {
        PowerCuts log(seed);
        for (int life = 0; life < 8; life++) ASSERT_EQ(log.live(), "") << "seed " << seed << ", life " << life;
    }
}

} // namespace
} // namespace skua::raft
