// WriteQueue: brings the pieces of open blocks to their slots, in the order that WriteOrder chooses. It also holds a finished
// block back for a moment if others can then share its flush.
//
// Only a few MiB are with the kernel at a time. The other pieces wait here, at most max_writes of them. Writes go on during a
// sync. part.h has the owner and the thread.
#pragma once

#include "blocks/store/segment_files.h"
#include "blocks/store/write/write_order.h"

namespace skua::blocks {

// One block on its way into a slot.
struct SlotWrite {
    SegmentFilePtr file;
    u64 begin = 0; // of the slot in the file

    // Only WriteQueue uses the rest.
    u64 number = 0;
    u32 under_way = 0; // pieces and sums
    u32 permits = 0;
    u32 unwritten = 0; // of the length that was announced
    bool complete = false, dropped = false;
    Event idle; // under_way became 0
    Error trouble;
};
using SlotWritePtr = std::shared_ptr<SlotWrite>;

class WriteQueue : StorePart {
public:
    WriteQueue(Context& context, Health& health, SegmentFiles& files) : StorePart(context), health_(health), files_(files) {}

    SlotWritePtr open(SegmentFilePtr file, u64 begin, u32 length); // the block has at most this length
    struct Part {
        u32 offset = 0; // in the slot
        Buffer bytes;   // aligned to pages
    };
    // Returns when the piece is in the queue. The piece that completes a block brings the sums, so that they are written
    // together.
    Task<> add(SlotWritePtr slot, Part piece, std::optional<Part> sums);
    void addSums(const SlotWritePtr& slot, Part sums); // of a block that is shorter than announced
    void drop(const SlotWritePtr& slot);               // pieces that still wait are not written

    // After the sums or drop(): waits until nothing of the block is under way. Returns the error of a write.
    Task<Result<>> written(SlotWritePtr slot);
    // After written(): makes the block durable.
    Task<Result<>> sync(SlotWritePtr slot);
    // Or, for a block that travels in the journal: waits briefly for the writes under way, so that their blocks share its record.
    Task<> gather();

private:
    void put(const SlotWritePtr& slot, Part part);
    void dispatch();
    Task<> write(SlotWritePtr slot, WriteOrder::Run run);
    void countWritten(SlotWrite& slot, u32 bytes);
    u64 longestPauseNs() const;
    bool syncsWait() const;
    bool recordsWait() const;

    Health& health_;
    SegmentFiles& files_;
    Semaphore permits_{options_.max_writes};
    WriteOrder order_;
    std::map<u64, SlotWritePtr> slots_; // by number: those with something under way
    u64 opened_ = 0;
    u64 flyingBytes_ = 0;    // with the kernel
    u64 unsyncedBytes_ = 0;  // written since the last sync began
    u64 unwrittenBytes_ = 0; // of all open blocks
    u64 writeNs_ = 0;        // a moving average of the time that a write takes
    Monotonic lastWrite_;    // its end
    Event syncNow_, recordNow_;
    u64 gatheredBytes_ = 0; // written since gather() last returned, with a fixed cost for each write
};

} // namespace skua::blocks
