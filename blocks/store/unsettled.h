// Unsettled: the blocks of a disk that no shard has confirmed yet, and when the sweep (work/sweep.h) asks about each.
//
// It keeps the rows of the table 'u' (schema.h) and a copy in memory. It erases no block. Errors are those of
// IndexQueue::commit(). part.h has the owner and the thread.
#pragma once

#include <unordered_map>
#include "blocks/store/catalog.h"
#include "blocks/store/index/index_queue.h"

namespace skua::blocks {

class Unsettled : StorePart {
public:
    Unsettled(Context& context, IndexQueue& index, const Catalog& catalog)
        : StorePart(context), index_(index), catalog_(catalog) {}

    // These two change only the copy, for callers that commit the row together with the block's. False: it was there already.
    bool add(const BlockId& id, u8 steps = 0);
    void forget(const BlockId& id) { blocks_.erase(id); }

    Task<Result<>> settle(std::vector<BlockId> ids); // referenced: not asked about again
    // Shards are to be asked about every block again: they may have forgotten files that they had (a restore from a backup).
    Task<Result<>> unsettleAll();
    // No commit can name these any more, says their shard: those of them that have waited for `keep_ns` since it first said so,
    // in equal steps that are counted while the process runs, whatever the clocks do. The rest may still be read by a writer
    // that slept or was cut off, and writes its file anew.
    Task<Result<std::vector<BlockId>>> unclaimed(std::vector<BlockId> ids, u64 keep_ns);
    // Unsettled blocks to ask about now, at most `limit`; they are asked about again after a while.
    std::vector<BlockId> toAsk(u64 first_after_ns, u64 again_after_ns, std::size_t limit);
    std::vector<BlockId> all() const;
    std::size_t size() const { return blocks_.size(); }

private:
    struct Asked {
        Monotonic since;
        bool asked = false;
        u8 steps = 0;      // that it has waited, unclaimed
        Monotonic counted; // the last of them; 0: nobody has said yet that it is unclaimed
    };

    IndexQueue& index_;
    const Catalog& catalog_;
    std::unordered_map<BlockId, Asked, IdHash> blocks_;
    std::deque<BlockId> askQueue_; // the longest unasked first
};

} // namespace skua::blocks
