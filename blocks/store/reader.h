// BlockReader: reads the published blocks of a disk, verifies them, and marks those that are bad.
//
// A read returns pages with their stored sums, and leaves the comparison to the caller. Its errors are those of ReadBlock in
// messages.h. A block is marked only when it has failed again, because the error of a cable or a controller may pass. part.h has
// the owner and the thread.
#pragma once

#include "blocks/store/space.h"
#include "blocks/store/sums_cache.h"
#include "core/net/payloads.h"

namespace skua::blocks {

class BlockReader : StorePart {
public:
    struct Read {
        Buffer data;
        std::vector<u64> sums;
    };
    using MakeBuffer = std::function<Buffer(std::size_t size)>;

    BlockReader(Context& context, Health& health, IndexQueue& index, SegmentFiles& files, Catalog& catalog, Space& space,
                SumsCache& sums)
        : StorePart(context), health_(health), index_(index), files_(files), catalog_(catalog), space_(space), sums_(sums) {}

    // It may get the buffer for the data from `make`, and does so only when the read has its turn.
    Task<Result<Read>> read(BlockId id, u32 offset, u32 length, MakeBuffer make);
    Task<Result<Read>> read(BlockId id, u32 offset, u32 length) { return read(id, offset, length, net::plainBuffer); }
    // Reads all of it and compares: false, and marked bad, if a page is not what was written. A mark of before is cleared if
    // all of it is right.
    Task<Result<bool>> verify(BlockId id);

private:
    struct Failing {
        Monotonic first, last;
    };
    Task<Result<Read>> readSlot(BlockId id, BlockRow row, u32 offset, u32 length, const MakeBuffer& make);
    Task<Result<Read>> readSmall(BlockId id, BlockRow row, u32 offset, u32 length);
    Task<> loadSums(BlockId id, std::shared_ptr<Sums> sums, BlockRow row, SegmentFilePtr file);
    Task<Result<bool>> looksWhole(BlockId id, BlockRow row);
    Task<Result<>> mark(BlockId id, bool bad);
    bool failsForLong(const BlockId& id, const Error& error);

    Health& health_;
    IndexQueue& index_;
    SegmentFiles& files_;
    Catalog& catalog_;
    Space& space_;
    SumsCache& sums_;
    Semaphore reads_{options_.max_reads};
    std::unordered_map<BlockId, Failing, IdHash> unreadable_; // could not be read lately, and are not marked
};

} // namespace skua::blocks
