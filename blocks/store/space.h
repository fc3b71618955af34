// Space: the room on a disk. It owns the Slots, says how much is free, and is where a full disk refuses a block (takeSlot()).
//
// Segment files get disk space from the file system when a slot is taken, and return it when another size needs it or too much
// is spare. In the background, Space also compacts the small blocks. A slot that is being read
// is not given out again. part.h has the owner and the thread.
#pragma once

#include <map>
#include "blocks/store/catalog.h"
#include "blocks/store/index/index_queue.h"
#include "blocks/store/segment_files.h"

namespace skua::blocks {

class Space : StorePart {
public:
    Space(Context& context, Health& health, IndexQueue& index, SegmentFiles& files, const Catalog& catalog)
        : StorePart(context), health_(health), index_(index), files_(files), catalog_(catalog) {}

    // For the rows of the index, before begin(). These block. Corrupt: the row is impossible.
    Result<bool> loadSegment(u32 segment, const SegmentRow& row); // false: its file is lost
    Result<bool> loadBlock(const BlockRow& row);                  // false: rows were lost, and this block has no slot
    void finishLoading();
    void begin(); // starts the background tasks

    // What new blocks of any size can use. A block in a slot uses storedBytes() of its length.
    u64 freeBytes() const;
    bool fitsIntoIndex(u32 length) const;
    u64 offsetOf(Place place) const { return slots_.offsetOf(place); }

    // Returns a slot that has disk space for a block of this length. NoSpace: the disk is full.
    Task<Result<Place>> takeSlot(u32 length);
    void shrink(Place place, u32 length) { slots_.shrink(place, storedBytes(length)); } // to the finished block
    void giveBack(Place place) { slots_.release(place); }                               // no block was published in it
    // The erasure of this block is durable. Its slot is free once no read has it pinned.
    void release(const BlockRow& row);
    void pin(Place place) { pins_[place]++; }
    void unpin(Place place);

private:
    u64 reserve() const;
    u64 fileSystemReserve() const;
    u64 roomWith(u64 spare) const;
    u64 aheadBytes() const;
    u64 mostSpare() const;
    u32 slotsToAllocateBehind(Place place) const;
    std::optional<Place> takeReadySlot(u32 length);
    Task<Result<Place>> allocateSlot(u32 length);
    Task<Result<>> backSlot(Place place, u32 bytes, u32 more_slots);
    Task<Result<>> makeSegment(u32 size_class);
    Task<Result<>> trim(u32 segment);
    Task<> returnSpareSpace();
    Task<> compactSmallBlocks();
    bool busyNow() const;
    Error readOnly() const { return {Code::ReadOnly, dir_ + " takes no new blocks"}; }

    Health& health_;
    IndexQueue& index_;
    SegmentFiles& files_;
    const Catalog& catalog_;
    Slots slots_{options_.segment};
    Semaphore making_{1};                // held while a segment file is made, grows, is trimmed or is removed
    std::map<Place, u32> pins_;          // reads under way
    std::set<Place> dying_;              // erased, but still read
    u64 erasedSmallBytes_ = 0;           // still in the index's files
    std::array<u64, kClasses> demand_{}; // bytes of each class that writers have taken since the disk was idle
    bool punches_ = true;                // the file system can punch holes, as far as is known
};

} // namespace skua::blocks
