#include "raft/log/segment_scan.h"

#include <algorithm>
#include "core/base/probe.h"

namespace skua::raft {

namespace {

struct Whole {
    u64 at = 0, number = 0;
    std::size_t bytes = 0;
    bool recovered = false;
    u64 end() const { return at + pagesFor(bytes); }
};
struct Looked {
    std::vector<Whole> writes;
    std::set<u64> unreadable; // where a write may stand, of which the disk does not say all
    u64 synced = 0;
    bool zeros = true; // all that can be read

    // The write that begins at `at`, if a whole one does.
    const Whole* writeAt(u64 at) const {
        auto w = std::lower_bound(writes.begin(), writes.end(), at, [](const Whole& a, u64 b) { return a.at < b; });
        return w != writes.end() && w->at == at ? &*w : nullptr;
    }
    bool unwritten() const { return zeros && !unreadable.contains(0); }
};

// Each byte is the one before it, and the first is 0.
bool onlyZeros(std::string_view page) { return page[0] == '\0' && page.substr(1) == page.substr(0, page.size() - 1); }

Looked lookThrough(u64 log, const SegmentBytes& s) {
    Looked found;
    for (u64 at = 0; at + kLogPage <= s.size; at += kLogPage) {
        const std::string_view page = s.read(at, kLogPage);
        if (page.size() < kLogPage) {
            found.unreadable.insert(at);
            continue;
        }
        found.zeros = found.zeros && onlyZeros(page);
        const auto head = headOf(page);
        if (!head || head->log != log || head->segment != s.number || head->bytes > s.size - at) continue;
        const std::string_view write = s.read(at, head->bytes);
        if (write.size() < head->bytes) {
            found.unreadable.insert(at);
        } else if (isSound(write)) {
            found.writes.push_back({at, head->number, head->bytes, head->recovered});
            found.synced = std::max(found.synced, head->synced);
            at = found.writes.back().end() - kLogPage;
        }
    }
    return found;
}

class Scanner {
public:
    Scanner(u64 log, const std::vector<SegmentBytes>& segments, const std::function<void(const Record&)>& visit)
        : segments_(segments), visit_(visit) {
        for (const SegmentBytes& s : segments) {
            looked_.push_back(lookThrough(log, s));
            const auto& writes = looked_.back().writes;
            scan_.ends[s.number] = writes.empty() ? 0 : writes.back().end();
            scan_.synced = std::max(scan_.synced, looked_.back().synced);
        }
        // The last ones only: nothing but writes stands in front of a write.
        while (!looked_.empty() && looked_.back().unwritten()) {
            scan_.unwritten.insert(segments[looked_.size() - 1].number);
            looked_.pop_back();
        }
        cutByStarts();
    }

    Scan run() {
        for (std::size_t i = 0; i < looked_.size(); i++) {
            segment(i);
            if (scan_.corrupt || !begun_ || i + 1 == looked_.size()) continue;
            const u64 expected = scan_.last_write + 1;
            if (const std::size_t j = following(i, expected)) {
                i = j - 1;
                continue;
            }
            if (torn(i + 1, 0)) break;
            bad(i + 1, 0, expected);
            if (const Whole* next = looked_[i + 1].writeAt(0)) scan_.last_write = next->number - 1;
        }
        if (!begun_ && scan_.synced > 0) bad(0, 0, 1);
        if (!scan_.corrupt && !gaps_.empty()) {
            const auto& [group, number] = *gaps_.rbegin();
            scan_.corrupt = true;
            scan_.trouble = "group " + std::to_string(group.value) + " has a gap before its record " + std::to_string(number);
        }
        return std::move(scan_);
    }

private:
    // What a start did not find is not there, even if the disk did it later: a killed process's last writes may land when the
    // next process has already read the log.
    void cutByStarts() {
        u64 cut = ~u64{0};
        for (std::size_t i = looked_.size(); i-- > 0;) {
            if (std::erase_if(looked_[i].writes, [&](const Whole& w) { return w.number >= cut; }) > 0)
                PROBE("a write landed after the next start had read the log");
            if (const Whole* first = looked_[i].writeAt(0); first && first->recovered) cut = std::min(cut, first->number);
        }
    }
    void bad(std::size_t i, u64 at, u64 number) {
        if (scan_.corrupt) return;
        scan_.corrupt = true;
        scan_.trouble = "segment " + std::to_string(segments_[i].number) + " at byte " + std::to_string(at) + ": write " +
                        std::to_string(number);
        if (looked_[i].unreadable.contains(at)) scan_.trouble += " cannot be read";
        else scan_.trouble += " was durable (up to " + std::to_string(scan_.synced) + " were) and is damaged";
    }
    // The next write, which is not whole there, was never acknowledged.
    bool torn(std::size_t i, u64 at) const { return scan_.last_write + 1 > scan_.synced && !looked_[i].unreadable.contains(at); }
    // The segment after `i` that begins with this write; 0: none. Those between were made ahead and never used.
    std::size_t following(std::size_t i, u64 number) const {
        for (std::size_t j = i + 1; j < looked_.size(); j++)
            if (const Whole* w = looked_[j].writeAt(0); w && w->number == number) return j;
        return 0;
    }

    void segment(std::size_t i) {
        const SegmentBytes& s = segments_[i];
        for (u64 at = 0; at + kLogPage <= s.size;) {
            const Whole* w = looked_[i].writeAt(at);
            const u64 expected = scan_.last_write + 1;
            if (w && begun_ && w->number < expected) return; // cut by an earlier start: a recovered write follows
            // Once a write is known to have been durable, the log may have been cut. Until then it begins with write 1.
            const bool begins = !begun_ && (i == 0 || scan_.synced > 0);
            if (w && (begins || w->number == expected)) {
                begun_ = true;
                scan_.used.insert(s.number);
                if (!take(s, *w)) bad(i, at, w->number);
                scan_.last_write = w->number;
                at = w->end();
                continue;
            }
            // The next write is not here. Is it in the next segment (this one was full, or a start cut the rest)?
            if (following(i, expected)) return;
            if (!begun_ && scan_.synced > 0 && i + 1 < looked_.size()) {
                at += kLogPage;
                bad(i, 0, 1);
                continue;
            }
            if (torn(i, at)) return;
            bad(i, at, expected);
            // Go on at the next whole write, because the records behind the damage are visited, too.
            const auto& writes = looked_[i].writes;
            auto later = std::find_if(writes.begin(), writes.end(),
                                      [&](const Whole& l) { return l.at > at && l.number > scan_.last_write; });
            at = later == writes.end() ? s.size : later->at;
            if (later != writes.end()) scan_.last_write = later->number - 1;
            else if (i + 1 < looked_.size())
                if (const Whole* next = looked_[i + 1].writeAt(0); next && next->number > scan_.last_write)
                    scan_.last_write = next->number - 1;
        }
    }

    // False: a record is not what its sum says, though the write's sum held.
    bool take(const SegmentBytes& s, const Whole& w) {
        const std::string_view write = s.read(w.at, w.bytes);
        return write.size() == w.bytes && eachRecord(write, [&](const Record& record) {
                   u64& last = scan_.running[record.group];
                   const bool begins = record.kind == RecordKind::kState;
                   // Also a first one that is not the first.
                   if (begins ? record.running != last && last != 0 : record.running != last + 1)
                       gaps_[record.group] = record.running;
                   last = record.running;
                   visit_(record);
               });
    }

    const std::vector<SegmentBytes>& segments_;
    const std::function<void(const Record&)>& visit_;
    std::vector<Looked> looked_; // without the unwritten ones
    Scan scan_;
    bool begun_ = false;
    std::map<GroupId, u64> gaps_; // group -> running number that did not follow
};

} // namespace

Scan scanLog(u64 log, const std::vector<SegmentBytes>& segments, const std::function<void(const Record&)>& visit) {
    return Scanner(log, segments, visit).run();
}

} // namespace skua::raft
