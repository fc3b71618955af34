// Slots: which places of a disk are free. Pure, in memory; the index says after a restart what is taken.
//
// Size classes are two per doubling from 16 to 64 KiB of data, then four per doubling to 16 MiB; a slot is
// larger by the sums that follow the data. A segment is a sparse file of slots of one class, so a slot is only an address:
// a block *uses* its length and its sums, and the rest of the file needs no disk space.
//
// What a file occupies beyond that is *spare*. Overwriting it is twice as fast as writing fresh space
// (docs/internals/architecture.md), so free slots that still have their space ("ready") go first. A trim returns the spare space
// of a segment to the file system, where every class can have it.
//
// The sizes of slots and of their parts are whole pages. A slot costs four bytes of memory. Thread-safety: none.
#pragma once

#include <optional>
#include <set>
#include <unordered_map>
#include <vector>
#include "core/data/rows.h"

namespace skua::blocks {

inline constexpr u32 kSmallClasses = 4, kClasses = kSmallClasses + 33;
// Bytes of data of class c, 0..kClasses-1.
constexpr u32 classData(u32 c) {
    if (c < kSmallClasses) return (2 + c % 2) * (8u << 10) << c / 2;
    c -= kSmallClasses;
    return (4 + c % 4) * (16u << 10) << c / 4;
}
static_assert(classData(0) == 16u << 10 && classData(kSmallClasses) == 64u << 10 && classData(kClasses - 1) == kMaxBlock);
u32 classOf(u32 bytes);                       // the smallest that takes them; 1 <= bytes <= kMaxBlock
std::optional<u32> classWith(u32 data_bytes); // the one of exactly this size: what a row names
u32 slotBytes(u32 c);
u32 storedBytes(u32 length); // what a block of whole pages uses, with its sums

struct Place {
    u32 segment = 0, slot = 0;
    friend auto operator<=>(const Place&, const Place&) = default;
};

class Slots {
public:
    explicit Slots(u64 segment_bytes) : segmentBytes_(segment_bytes) {}

    void addSegment(u32 segment, u32 size_class, u64 occupied);
    void dropSegment(u32 segment); // an empty one
    // Records how much space the file system has given to the segment's file.
    void setOccupied(u32 segment, u64 bytes);
    bool exists(Place place) const;
    bool isEmpty(u32 segment) const { return segments_.at(segment).used == 0; }
    u32 slotsOf(u32 size_class) const { return static_cast<u32>(segmentBytes_ / slotBytes(size_class)); }

    // A free slot of the class that is ready, or one that is not.
    std::optional<Place> findFree(u32 size_class, bool ready) const;
    // A free slot of a class that is less than twice as large.
    std::optional<Place> findLarger(u32 size_class) const;
    // How many slots directly behind this one are free and not ready.
    u32 freshBehind(Place place, u64 most) const;
    // So many bytes at the start of the slot are known to have disk space.
    u32 backedBytes(Place place) const { return segments_.at(place.segment).slots.at(place.slot).backed * kPage; }
    void setBacked(Place place, u32 bytes);
    // False: there is no such slot, or it is taken.
    bool take(Place place, u32 bytes);
    void shrink(Place place, u32 bytes); // the block is shorter than its writer announced
    void release(Place place) { shrink(place, 0); }

    struct Range {
        u64 offset = 0, length = 0;
    };
    std::optional<u32> segmentWithMostSpare();
    // Returns all unused ranges of the file. findFree() skips the segment until endTrim().
    std::vector<Range> beginTrim(u32 segment);
    // Space that the file still occupies in vain no longer counts as spare, so that it is not trimmed again and again.
    void endTrim(u32 segment, bool punched, u64 occupied);

    u64 offsetOf(Place place) const;
    u32 classOfSegment(u32 segment) const;
    u64 readyBytes(u32 size_class) const; // data that fits into ready slots
    u64 apparentBytes() const { return segments_.size() * segmentBytes_; }
    u64 occupiedBytes() const { return occupied_; }
    u64 spareBytes() const { return spare_; }

private:
    struct Slot {
        u16 used = 0, backed = 0; // pages; a free slot uses none
    };
    struct Segment {
        u32 size_class = 0;
        std::vector<Slot> slots;
        u32 ready = 0, fresh = 0; // free slots with and without disk space
        u64 used = 0, occupied = 0;
        u64 overhead = 0;                                            // occupied and unused, but a trim does not free it
        std::optional<u64> trimming;                                 // what was used when the running trim began
        u64 ranked = 0;                                              // its spare bytes as bySpare_ has them
        bool in_ready = false, in_fresh = false, in_changed = false; // which of the lists name it
        u64 spare() const { return used == 0 ? occupied : occupied - used - overhead; }
        void set(u32 index, Slot slot);
    };
    struct Class {
        std::set<u32> with_ready, with_fresh; // segments, lowest first
        u64 ready = 0;                        // slots
    };
    Segment& forget(u32 segment);
    void remember(u32 segment);

    u64 segmentBytes_;
    std::unordered_map<u32, Segment> segments_; // never iterated
    Class classes_[kClasses];
    std::set<std::pair<u64, u32>> bySpare_; // segments that have spare bytes
    std::vector<u32> changed_;              // segments whose rank in bySpare_ may be outdated, each once
    u64 occupied_ = 0, spare_ = 0;
};

} // namespace skua::blocks
