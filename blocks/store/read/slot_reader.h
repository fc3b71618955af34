// SlotReader: gets pages of a block and their sums from its slot, with as few disk requests as it can. It owns the disk's cache.
//
// What is missing in the cache is read in one request, as far as read_planner.h says. The sums lie behind the data, so they come
// with a request that reaches the end of the block, and otherwise with a second one. Readers of the same pages share a request.
//
// The caller of a read compares the pages with their sums. Pages that are handed out for the second time are compared here, too.
// So a caller that got wrong bytes and asks again gets the right ones, or what the disk says now.
//
// Io: the disk failed to read the very pages that were asked for, or their sums. Unavailable: the process has no descriptor left.
// The caller pins the slot. part.h has the owner and the thread.
#pragma once

#include "blocks/store/read/block_cache.h"
#include "blocks/store/read/read_planner.h"
#include "blocks/store/space.h"

namespace skua::blocks {

struct Pages {
    Buffer data;
    std::vector<u64> sums;
};

// Makes a buffer in the memory that a client shares with the server. It is called only when the bytes are about to arrive.
using MakeBuffer = std::function<Buffer(std::size_t size)>;

struct CacheFigures {
    u64 limit_bytes = 0, bytes = 0;
    u64 hit_bytes = 0;                  // of reads that started no disk request
    u64 fetches = 0, fetched_bytes = 0; // disk requests; the bytes include sums and read-ahead
};

class SlotReader : StorePart {
public:
    struct Request {
        BlockId id;
        BlockRow row;
        u32 offset = 0, length = 0; // whole pages within the block, at most kMaxPiece
        MakeBuffer shared;          // null: the reader shares no memory
    };

    SlotReader(Context& context, SegmentFiles& files, const Catalog& catalog, const Space& space)
        : StorePart(context), files_(files), catalog_(catalog), space_(space) {}

    Task<Result<Pages>> read(const Request& request);
    // Reads exactly these pages from the disk. Only their sums may come from the cache.
    Task<Result<Pages>> readUncached(const Request& request);
    void forget(const BlockId& id) { cache_.forget(id); }
    CacheFigures figures() const;

private:
    using Extents = std::vector<ExtentPtr>;
    ExtentPtr cachedSums(const Request& request) const;
    Extents missing(const Request& request, const ReadPlan& plan) const;
    Task<Result<Pages>> gather(const Request& request, ReadPlan plan, ExtentPtr sums);
    Task<> fetch(const Request& request, Extents extents, bool for_cache);
    Task<Result<>> fill(const Request& request, const Extents& extents, bool for_cache);
    Task<Result<Pages>> serve(const Request& request, const ReadPlan& plan, const Extents& parts, Extent& sums);

    SegmentFiles& files_;
    const Catalog& catalog_;
    const Space& space_;
    BlockCache cache_{options_.cache};
    ReadPlanner planner_{options_.cache};
    Semaphore fetches_{options_.max_reads};
    u64 loadingBytes_ = 0;
    Monotonic busySince_; // the last end of a request, or the start of one on an idle disk
    CacheFigures counted_;
};

} // namespace skua::blocks
