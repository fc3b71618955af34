// BlockReader: reads the published blocks of a disk, verifies them, and marks those that are bad.
//
// A read returns pages with their stored sums, and leaves the comparison to the caller. Its errors are those of ReadBlock in
// messages.h. A block is marked only when it has failed again, because the error of a cable or a controller may pass. Reads use
// the cache of slot_reader.h, except for blocks that are marked or have failed lately. part.h has the owner and the thread.
#pragma once

#include <unordered_map>
#include "blocks/store/read/slot_reader.h"

namespace skua::blocks {

class BlockReader : StorePart {
public:
    BlockReader(Context& context, Health& health, IndexQueue& index, SegmentFiles& files, Catalog& catalog, Space& space)
        : StorePart(context),
          health_(health),
          index_(index),
          catalog_(catalog),
          space_(space),
          slots_(context, files, catalog, space) {}

    // `shared` is for a client that shares memory with the server. Nobody may change the bytes that a read returns.
    Task<Result<Pages>> read(BlockId id, u32 offset, u32 length, MakeBuffer shared = nullptr) {
        return readFrom(Source::kCache, id, offset, length, std::move(shared));
    }
    // Reads all of it from the disk and compares: false, and marked bad, if a page is not what was written. A mark of before is
    // cleared if all of it is right.
    Task<Result<bool>> verify(BlockId id);
    // Reads all of a block of that length. Corrupt: a page is not what was written.
    Task<Result<Fingerprint>> fingerprint(BlockId id, u32 length);
    void forget(const BlockId& id) { slots_.forget(id); } // the block has left the catalog
    CacheFigures cacheFigures() const { return slots_.figures(); }

private:
    struct Failing {
        Monotonic first, last;
    };
    enum class Source : u8 { kCache, kDisk };
    Task<Result<Pages>> readFrom(Source source, BlockId id, u32 offset, u32 length, MakeBuffer shared);
    Task<Result<Pages>> readSmall(BlockId id, BlockRow row, u32 offset, u32 length);
    Task<Result<bool>> looksWhole(BlockId id, BlockRow row);
    Task<Result<>> mark(BlockId id, bool bad);
    bool failsForLong(const BlockId& id, const Error& error);

    Health& health_;
    IndexQueue& index_;
    Catalog& catalog_;
    Space& space_;
    SlotReader slots_;
    Semaphore smallReads_{options_.max_reads};
    std::unordered_map<BlockId, Failing, IdHash> unreadable_; // could not be read lately, and are not marked
};

} // namespace skua::blocks
