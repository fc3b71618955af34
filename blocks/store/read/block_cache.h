// BlockCache: the bytes that were last read from the slots of one disk, and those that are being read.
//
// It holds extents. An extent is a range of one block's slot: some pages of its data, or all its sums, which begin at the block's
// length. The extents of a block never overlap. An extent is added before the disk has filled it, so that further readers wait
// for the same disk request. An extent that has left the cache stays valid for those that hold it.
//
// Eviction is a segmented LRU. A new extent is on probation, and becomes popular when a page of it is read again. Extents on
// probation go first, so a scan does not displace the popular ones. Those may fill two thirds of the limit.
//
// The cache makes no disk request and checks no sum (slot_reader.h does both). It belongs to one thread.
#pragma once

#include <list>
#include <map>
#include "blocks/store/read/piece_memory.h"
#include "core/async/sync.h"
#include "core/data/rows.h"

namespace skua::blocks {

struct Extent {
    Extent(const BlockId& block, u32 begin, u32 end) : id(block), from(begin), to(end) {}
    const BlockId id;
    const u32 from, to; // in the slot; at most kMaxPiece apart
    Buffer bytes;
    Error trouble;
    Event loaded;          // `bytes` or `trouble` is set
    bool doubtful = false; // these are sums that do not give the block's sum
    u32 served_to = 0;     // no reader has had the pages from here on
};
using ExtentPtr = std::shared_ptr<Extent>;

class BlockCache {
public:
    explicit BlockCache(u64 limit_bytes) : limit_(limit_bytes), pieces_(limit_bytes) {}

    // The extents that overlap the range, in order.
    std::vector<ExtentPtr> find(const BlockId& id, u32 from, u32 to) const;
    // The extent replaces those that it overlaps.
    void add(const ExtentPtr& extent);
    // Memory for the bytes of an extent.
    Buffer allocate(u32 size);
    // A reader has used the extent. `again`: it has read pages that were read before.
    void touch(const Extent& extent, bool again);
    void remove(const Extent& extent);
    void forget(const BlockId& id);

    u64 limit() const { return limit_; }
    u64 bytes() const { return probation_.bytes + popular_.bytes; } // with the cost of keeping track

private:
    using Key = std::pair<BlockId, u32>; // an extent's block and its end
    struct Queue {
        std::list<ExtentPtr> extents; // the least recently used first
        u64 bytes = 0;
    };
    struct Entry {
        Queue* queue = nullptr;
        std::list<ExtentPtr>::iterator place;
    };
    using Entries = std::map<Key, Entry>;

    Entries::iterator entryOf(const Extent& extent);
    static void moveToEnd(Entry& entry, Queue& queue);

    const u64 limit_;
    Entries entries_;
    Queue probation_, popular_;
    u64 smallBytes_ = 0; // of the extents whose memory does not come from pieces_
    PieceMemory pieces_;
};

} // namespace skua::blocks
