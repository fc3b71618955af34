// What a disk of a block service holds (docs/internals/formats.md, "A disk of blocks").
//
//   DIR/FORMAT            text, `key = value`: whose disk this is (disk.h); its flock is the disk's lock
//   DIR/segments/000001   a sparse file with slots of one size class (slots.h); numbers from 1
//   DIR/journal           from format 7: the commits since the last checkpoint (journal_format.h)
//   DIR/index/            RocksDB, with a log, every batch synced:
//
//     table       key                 value
//     default     'b' BlockId         BlockRow      the publication: without it there is no block
//                 'u' BlockId         empty         its fate is still to be heard (the sweep);
//                                     or u8         or it is unclaimed, for so many steps (Unsettled::unclaimed)
//                 's' u32 segment     SegmentRow    without it the file is nobody's
//                 'j'                 JournalRow    without it the journal has no records
//     small       BlockId             data, then its page sums, of blocks up to kSmallBlock (blob files)
//
//   slot    | data, row.length bytes | page sums, 8 bytes each, up to whole pages | unused |
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "core/data/rows.h"
#include "core/wire/codec.h"
#include "core/wire/key.h"

namespace skua::blocks {

// Measured (tests/tools/blocks_load): at 64 KiB a slot takes 5 x as many blocks a second as RocksDB, for a
// quarter of the processor time.
inline constexpr u32 kSmallBlock = 8u << 10;

struct BlockRow {
    u32 segment = 0; // 0: in the table `small`
    u32 slot = 0;
    u32 length = 0;
    u64 sum = 0;
    bool bad = false; // a page is not what was written, or cannot be read
    FIELDS(segment, slot, length, sum, bad)
};

struct SegmentRow {
    u32 slot_data = 0;    // bytes of data of each slot: classData() of its class
    bool written = false; // only releases up to format 4 use it: every slot has been written once
    FIELDS(slot_data, written)
};

inline constexpr u32 kJournalFormat = 7; // a disk with an earlier FORMAT has no journal

struct JournalRow {
    u64 first = 0; // the number of the first record that is not in the index
    FIELDS(first)
};

struct IndexChange {
    std::string key;
    std::optional<std::string> value; // none: erased
    bool small = false;               // in the table `small`
    FIELDS(key, value, small)
};

// A copy in the journal of what was written into a slot: the data of a block, and its sums.
struct SlotImage {
    BlockId id;
    u32 segment = 0;
    u64 offset = 0; // in the segment's file
    u32 bytes = 0;
    FIELDS(id, segment, offset, bytes)
};

// A record of the journal begins with this. The images belong to the blocks that the changes publish.
struct JournalHead {
    std::vector<IndexChange> changes;
    std::vector<SlotImage> images;
    FIELDS(changes, images)
};

inline constexpr char kBlockTable = 'b', kUnsettledTable = 'u', kSegmentTable = 's', kJournalTable = 'j';

inline std::string blockKey(char table, const BlockId& id) {
    std::string key(1, table);
    wire::putKey(key, id);
    return key;
}
inline std::string smallKey(const BlockId& id) {
    std::string key;
    wire::putKey(key, id);
    return key;
}
inline std::string segmentKey(u32 segment) {
    std::string key(1, kSegmentTable);
    wire::putKey(key, segment);
    return key;
}

// For messages and logs.
inline std::string nameOf(const BlockId& id) {
    return "block " + std::to_string(id.content.value) + "." + std::to_string(id.reservation.value) + "." + std::to_string(id.n);
}

constexpr bool possibleLength(u32 length) { return length != 0 && length % kPage == 0 && length <= kMaxBlock; }

// Of n pages.
constexpr u32 sumsBytes(u32 pages) { return (pages * 8 + kPage - 1) / kPage * kPage; }

} // namespace skua::blocks
