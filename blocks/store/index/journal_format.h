// The bytes of a disk's journal (journal.h): how a record is written, and what a file says after a crash or damage. It is pure.
//
//   record   whole pages; records have consecutive numbers, and follow each other from the start of the file
//   sector   u32 checksum of the rest | u16 index in the record | u16 sectors of the record | u64 its number | 496 bytes of body
//   body     u32 length of the head | JournalHead (schema.h) | the bytes of its images | zeros
//
// The file is overwritten again and again, so the sectors of older records lie behind the newest one. A disk writes a sector
// whole or not at all, and a record is synced before the next one begins. So a crash can only tear the last record, which
// nobody was promised, and it leaves zeros or older sectors in it. Any other record that is not whole is damage.
#pragma once

#include <string>
#include <vector>
#include "blocks/schema.h"
#include "core/async/buffer.h"

namespace skua::blocks {

inline constexpr u32 kJournalSector = 512;

// `bytes` are those of the head's images, in their order and in any number of parts. The result is aligned for O_DIRECT.
Buffer encodeRecord(u64 number, const JournalHead& head, const std::vector<Buffer>& bytes);

struct JournalContents {
    struct Image {
        SlotImage where;
        Buffer bytes;
    };
    std::vector<IndexChange> changes; // of all whole records, oldest first
    // What must be written into slots again. It leaves out blocks that were erased later, and those whose slot a later row
    // has. It also leaves out all images before a gap in the numbers, because any slot may have been reused there.
    std::vector<Image> images;
    u64 next = 1;       // no sector has this number or a higher one
    std::string damage; // empty: no record is lost; else the end of a sentence about the file
};

// Records below `first` are in the index already, and are ignored. Any bytes may be given.
JournalContents decodeJournal(std::string_view file, u64 first);

} // namespace skua::blocks
