// ManyBlocks: index rows as an old disk of a large cluster has them, in order of their ids, for measuring the catalog.
//
// Each block belongs to another file, in any of 256 shards, and its slot has nothing to do with its id.
#pragma once

#include "blocks/store/packed_rows.h"
#include "blocks/store/slots.h"
#include "core/base/random.h"

namespace skua::blocks {

class ManyBlocks {
public:
    static constexpr u64 kSegmentBytes = 257u << 20;

    // `mixed`: lengths from 64 KiB to 4 MiB, instead of 4 MiB for all.
    ManyBlocks(u64 count, bool mixed, u64 seed)
        : classes_(mixed ? kLargest - kSmallClasses + 1 : 1), perClass_(count / classes_ + 1), random_(seed) {}

    u32 classOfSegment(u32 segment) const { return kLargest - (segment - 1) % classes_; }

    ListedBlock next() {
        constexpr u64 kPrime = 2'654'435'761; // larger than any count, so that no slot comes twice
        const auto kind = static_cast<u32>(made_ % classes_);
        const u32 size_class = kLargest - kind;
        const u64 position = made_++ / classes_ * kPrime % perClass_, slots = kSegmentBytes / slotBytes(size_class);
        counter_ += 1 + random_.next() % 64;
        ListedBlock block;
        block.id = {ContentId::make(counter_, ShardId{static_cast<u16>(random_.next() % 256)}),
                    ReservationId{1 + counter_ / 1024 + random_.next() % 65536}, static_cast<u32>(random_.next() % 65536)};
        block.row = {static_cast<u32>(1 + position / slots * classes_ + kind), static_cast<u32>(position % slots),
                     classData(size_class), random_.next(), false};
        return block;
    }

private:
    static constexpr u32 kLargest = kClasses - 9;
    static_assert(classData(kLargest) == 4u << 20);

    const u32 classes_;
    const u64 perClass_;
    Random random_;
    u64 made_ = 0, counter_ = 0;
};

} // namespace skua::blocks
