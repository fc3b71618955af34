// BlockWriter: takes new blocks piece by piece, and publishes them. It owns the blocks that are open.
//
//                 open()              piece()...            finish()
//   nothing ------------> being written ------> ... ------------------> published
//                             | drop(), a minute of silence,               | Store::erase(): durable, and
//                             v a sum that does not fit                    v the last read of it is over
//                         nothing; the slot is free                    nothing; the slot is free
//
// finish() waits until data and sums are in the slot, and then commits the row: the row is the publication. A block of one piece
// travels in the journal with its row, so it needs no sync of its own. Any other block is synced first, and shares that sync with
// the others in its file. A crash at any moment leaves a whole block or a free slot. The errors are those of messages.h.
// part.h has the owner and the thread.
#pragma once

#include "blocks/store/space.h"
#include "blocks/store/unsettled.h"
#include "blocks/store/write/write_queue.h"

namespace skua::blocks {

struct Stored {
    u32 length = 0;
    u64 sum = 0;
    std::optional<Fingerprint> fingerprint{}; // none: the block was here before
};

class BlockWriter : StorePart {
public:
    BlockWriter(Context& context, Health& health, IndexQueue& index, SegmentFiles& files, Catalog& catalog, Space& space,
                Unsettled& unsettled)
        : StorePart(context),
          health_(health),
          index_(index),
          files_(files),
          catalog_(catalog),
          space_(space),
          unsettled_(unsettled),
          queue_(context, health, files) {}

    Task<Result<bool>> open(BlockId id, u32 most, u64 owner); // true: it is here, whole
    Task<Result<>> piece(BlockId id, u32 offset, Buffer data, std::vector<u64> sums);
    Task<Result<Stored>> finish(BlockId id, u32 length, u64 sum);
    Task<Result<Stored>> write(BlockId id, u64 sum, Buffer data, std::vector<u64> sums, u64 owner);
    void drop(BlockId id);
    // Drops the blocks that nothing was heard of for expire_ns; once the store stops, all that are not being finished.
    void dropAbandoned();
    std::size_t openBlocks() const { return open_.size(); }

private:
    struct Writing {
        Writing(const BlockId& i, u32 m, u64 o) : id(i), most(m), owner(o), summer(i), have(m / kPage) {}
        const BlockId id;
        const u32 most;
        const u64 owner;
        std::optional<Place> place;
        SlotWritePtr slot;  // of the place
        bool ready = false; // has its room
        Buffer small;
        std::vector<Buffer> kept; // for the journal: its only piece, and its sums
        BlockSummer summer;
        Fingerprint fingerprint{};
        std::vector<bool> have;                  // pages
        u32 pages = 0;                           // how many
        bool dropped = false, finishing = false; // It is in open_ until it is dropped.
        Event finished;
        Monotonic heard;
    };
    using WritingPtr = std::shared_ptr<Writing>;

    struct Examined { // a piece
        std::size_t first_bad = 0;
        Fingerprint fingerprint{};
    };

    Task<Examined> examine(const BlockId& id, u32 offset, const Buffer& data, const std::vector<u64>& sums);
    Task<Result<>> takePiece(BlockId id, u32 offset, Buffer data, std::vector<u64> sums, Examined seen);
    Task<Result<>> makeDurable(WritingPtr w, BlockRow row);
    void leave(WritingPtr w); // forget it; its room is free once nothing is under way
    Task<> giveBack(WritingPtr w);

    Health& health_;
    IndexQueue& index_;
    SegmentFiles& files_;
    Catalog& catalog_;
    Space& space_;
    Unsettled& unsettled_;
    WriteQueue queue_;
    u64 keptBytes_ = 0;
    std::unordered_map<BlockId, WritingPtr, IdHash> open_;
    std::map<u64, u32> owners_; // open blocks of each
};

} // namespace skua::blocks
