#include "blocks/store/slots.h"

#include <algorithm>
#include <utility>
#include "blocks/schema.h"
#include "core/base/check.h"

namespace skua::blocks {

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
    used = used - before.used + slot.used;
}

// Takes a segment out of the sets and totals before it changes. remember() puts it back.
Slots::Segment& Slots::forget(u32 segment) {
    Segment& s = segments_.at(segment);
    Class& c = classes_[s.size_class];
    c.with_fresh.erase(segment);
    c.with_ready.erase(segment);
    c.ready -= s.ready;
    bySpare_.erase({s.spare(), segment});
    occupied_ -= s.occupied;
    spare_ -= s.spare();
    return s;
}

void Slots::remember(u32 segment) {
    Segment& s = segments_.at(segment);
    s.occupied = std::max(s.occupied, s.used); // some file systems compress, or allocate late
    s.overhead = std::min(s.overhead, s.occupied - s.used);
    Class& c = classes_[s.size_class];
    if (s.fresh > 0 && !s.trimming) c.with_fresh.insert(segment);
    if (s.ready > 0 && !s.trimming) c.with_ready.insert(segment);
    c.ready += s.ready;
    if (s.spare() > 0) bySpare_.emplace(s.spare(), segment);
    occupied_ += s.occupied;
    spare_ += s.spare();
}

void Slots::addSegment(u32 segment, u32 size_class, u64 occupied) {
    CHECK(size_class < kClasses && !segments_.contains(segment));
    const bool without_holes = occupied >= segmentBytes_;
    Segment& s = segments_[segment];
    s.size_class = size_class;
    s.slots.assign(slotsOf(size_class), Slot{0, without_holes ? slotBytes(size_class) : 0});
    (without_holes ? s.ready : s.fresh) = slotsOf(size_class);
    s.occupied = occupied;
    remember(segment);
}

void Slots::dropSegment(u32 segment) {
    CHECK(isEmpty(segment));
    forget(segment);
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
    s.set(p.slot, {s.slots.at(p.slot).used, std::max(backedBytes(p), bytes)});
    remember(p.segment);
}

bool Slots::take(Place p, u32 bytes) {
    if (!exists(p) || segments_.at(p.segment).slots[p.slot].used > 0) return false;
    forget(p.segment).set(p.slot, {bytes, backedBytes(p)});
    remember(p.segment);
    return true;
}

void Slots::shrink(Place p, u32 bytes) {
    Segment& s = forget(p.segment);
    const Slot before = s.slots.at(p.slot);
    CHECK(before.used > 0 && bytes <= before.used);
    s.set(p.slot, {bytes, before.backed});
    remember(p.segment);
}

std::optional<u32> Slots::segmentWithMostSpare() const {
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
        from = begin + s.slots[i].used;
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
