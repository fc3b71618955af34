#include "blocks/store/slots.h"

#include <algorithm>
#include <utility>
#include "blocks/schema.h"
#include "core/base/check.h"

namespace skua::blocks {

namespace {

u16 pagesOf(u32 bytes) {
    CHECK(bytes % kPage == 0 && bytes / kPage <= UINT16_MAX);
    return static_cast<u16>(bytes / kPage);
}

// A start changes a segment for each of its blocks, so the set is touched only if it must change.
void setMember(std::set<u32>& segments, u32 segment, bool& is_member, bool wanted) {
    if (std::exchange(is_member, wanted) == wanted) return;
    if (wanted) segments.insert(segment);
    else segments.erase(segment);
}

} // namespace

u32 classOf(u32 bytes) {
    CHECK(bytes >= 1 && bytes <= kMaxBlock);
    u32 c = 0;
    while (classData(c) < bytes) c++;
    return c;
}

std::optional<u32> classWith(u32 data_bytes) {
    for (u32 c = 0; c < kClasses; c++)
        if (classData(c) == data_bytes) return c;
    return std::nullopt;
}

u32 storedBytes(u32 length) { return length + sumsBytes(length / kPage); }

u32 slotBytes(u32 c) { return storedBytes(classData(c)); }

void Slots::Segment::set(u32 index, Slot slot) {
    const Slot before = std::exchange(slots.at(index), slot);
    if (before.used == 0) (before.backed > 0 ? ready : fresh)--;
    if (slot.used == 0) (slot.backed > 0 ? ready : fresh)++;
    used = used - u64{before.used} * kPage + u64{slot.used} * kPage;
}

// Takes a segment out of the totals before it changes. remember() puts it back.
Slots::Segment& Slots::forget(u32 segment) {
    Segment& s = segments_.at(segment);
    classes_[s.size_class].ready -= s.ready;
    occupied_ -= s.occupied;
    spare_ -= s.spare();
    return s;
}

void Slots::remember(u32 segment) {
    Segment& s = segments_.at(segment);
    s.occupied = std::max(s.occupied, s.used); // some file systems compress, or allocate late
    s.overhead = std::min(s.overhead, s.occupied - s.used);
    Class& c = classes_[s.size_class];
    setMember(c.with_fresh, segment, s.in_fresh, s.fresh > 0 && !s.trimming);
    setMember(c.with_ready, segment, s.in_ready, s.ready > 0 && !s.trimming);
    c.ready += s.ready;
    if (!std::exchange(s.in_changed, true)) changed_.push_back(segment);
    occupied_ += s.occupied;
    spare_ += s.spare();
}

void Slots::addSegment(u32 segment, u32 size_class, u64 occupied) {
    CHECK(size_class < kClasses && !segments_.contains(segment));
    const bool without_holes = occupied >= segmentBytes_;
    Segment& s = segments_[segment];
    s.size_class = size_class;
    s.slots.assign(slotsOf(size_class), Slot{0, pagesOf(without_holes ? slotBytes(size_class) : 0)});
    (without_holes ? s.ready : s.fresh) = slotsOf(size_class);
    s.occupied = occupied;
    remember(segment);
}

void Slots::dropSegment(u32 segment) {
    CHECK(isEmpty(segment));
    const Segment& s = forget(segment);
    classes_[s.size_class].with_fresh.erase(segment);
    classes_[s.size_class].with_ready.erase(segment);
    bySpare_.erase({s.ranked, segment});
    std::erase(changed_, segment);
    segments_.erase(segment);
}

void Slots::setOccupied(u32 segment, u64 bytes) {
    forget(segment).occupied = bytes;
    remember(segment);
}

bool Slots::exists(Place p) const {
    const auto it = segments_.find(p.segment);
    return it != segments_.end() && p.slot < it->second.slots.size();
}

std::optional<Place> Slots::findFree(u32 size_class, bool ready) const {
    const std::set<u32>& candidates = ready ? classes_[size_class].with_ready : classes_[size_class].with_fresh;
    if (candidates.empty()) return std::nullopt;
    const std::vector<Slot>& slots = segments_.at(*candidates.begin()).slots;
    const auto found = std::ranges::find_if(slots, [&](Slot slot) { return slot.used == 0 && (slot.backed > 0) == ready; });
    CHECK(found != slots.end());
    return Place{*candidates.begin(), static_cast<u32>(found - slots.begin())};
}

std::optional<Place> Slots::findLarger(u32 size_class) const {
    for (u32 c = size_class + 1; c < kClasses && classData(c) < 2 * classData(size_class); c++)
        for (const bool ready : {true, false})
            if (const auto place = findFree(c, ready)) return place;
    return std::nullopt;
}

u32 Slots::freshBehind(Place p, u64 most) const {
    const std::vector<Slot>& slots = segments_.at(p.segment).slots;
    u32 count = 0;
    for (u32 i = p.slot + 1; count < most && i < slots.size() && slots[i].used == 0 && slots[i].backed == 0; i++) count++;
    return count;
}

void Slots::setBacked(Place p, u32 bytes) {
    Segment& s = forget(p.segment);
    s.set(p.slot, {s.slots.at(p.slot).used, std::max(s.slots.at(p.slot).backed, pagesOf(bytes))});
    remember(p.segment);
}

bool Slots::take(Place p, u32 bytes) {
    if (!exists(p) || segments_.at(p.segment).slots[p.slot].used > 0) return false;
    Segment& s = forget(p.segment);
    s.set(p.slot, {pagesOf(bytes), s.slots[p.slot].backed});
    remember(p.segment);
    return true;
}

void Slots::shrink(Place p, u32 bytes) {
    Segment& s = forget(p.segment);
    const Slot before = s.slots.at(p.slot);
    CHECK(before.used > 0 && pagesOf(bytes) <= before.used);
    s.set(p.slot, {pagesOf(bytes), before.backed});
    remember(p.segment);
}

std::optional<u32> Slots::segmentWithMostSpare() {
    for (const u32 segment : std::exchange(changed_, {})) {
        Segment& s = segments_.at(segment);
        s.in_changed = false;
        bySpare_.erase({s.ranked, segment});
        s.ranked = s.spare();
        if (s.ranked > 0) bySpare_.emplace(s.ranked, segment);
    }
    if (bySpare_.empty()) return std::nullopt;
    return bySpare_.rbegin()->second;
}

std::vector<Slots::Range> Slots::beginTrim(u32 segment) {
    Segment& s = forget(segment);
    s.trimming = s.used;
    remember(segment);
    std::vector<Range> unused;
    u64 from = 0;
    for (u32 i = 0; i < s.slots.size(); i++) {
        if (s.slots[i].used == 0) continue;
        const u64 begin = offsetOf({segment, i});
        if (from < begin) unused.push_back({from, begin - from});
        from = begin + u64{s.slots[i].used} * kPage;
    }
    if (from < segmentBytes_) unused.push_back({from, segmentBytes_ - from});
    return unused;
}

void Slots::endTrim(u32 segment, bool punched, u64 occupied) {
    Segment& s = forget(segment);
    for (u32 i = 0; punched && i < s.slots.size(); i++) s.set(i, {s.slots[i].used, std::min(s.slots[i].backed, s.slots[i].used)});
    s.occupied = occupied;
    s.overhead = occupied - std::min(occupied, s.trimming.value());
    s.trimming.reset();
    remember(segment);
}

u64 Slots::offsetOf(Place p) const { return static_cast<u64>(p.slot) * slotBytes(segments_.at(p.segment).size_class); }

u32 Slots::classOfSegment(u32 segment) const { return segments_.at(segment).size_class; }

u64 Slots::readyBytes(u32 size_class) const { return classes_[size_class].ready * classData(size_class); }

} // namespace skua::blocks
