// IndexQueue: the disk's Index for coroutines. It owns the Index, and lets all commits that wait share one synced batch.
//
// Commits are applied in the order of the calls. A failed one makes the disk read-only, because its rows may or may not be there
// after a restart. part.h has the owner and the thread.
#pragma once

#include "blocks/store/health.h"

namespace skua::blocks {

class IndexQueue : StorePart {
public:
    IndexQueue(Context& context, Health& health) : StorePart(context), health_(health) {}
    Result<> open(); // it blocks
    // The Index itself, whose calls block. It is null until open() has succeeded.
    Index* blocking() const { return index_.get(); }
    // Rows of the index were lost: blocks may be missing that the shards count on. Nothing can be erased.
    bool lostRows() const { return !index_->damage().empty(); }

    // The changes are atomic, and durable when it returns. ReadOnly: rows were lost.
    Task<Result<>> commit(std::vector<IndexChange> changes);
    Task<Result<std::vector<BlockInfo>>> list(BlockId after, u32 limit);

private:
    struct Commit {
        std::vector<IndexChange> changes;
        Result<> result = Ok{};
        Event done;
    };
    Task<> commitLoop();

    Health& health_;
    std::unique_ptr<Index> index_;
    std::deque<Commit*> commits_;
    bool committing_ = false;
};

} // namespace skua::blocks
