// Walker: the bounded, parallel descent under all work on whole trees.
//
// The caller has a coroutine for a directory, and passes the work on each entry to descend() or visit(), or lets eachEntry() do
// that. So many directories and so many other entries are at work at once, however wide the tree is. After the first error, the
// work that has begun is completed, and no more begins. The Walker outlives its tasks, and belongs to the client's thread.
#pragma once

#include <functional>
#include "client/meta/directory_pages.h"

namespace skua::client {

// Names that were read at different moments can form a loop. Every walk calls this, so that it ends.
Result<> checkDepth(u32 depth);

class Walker {
public:
    using Work = Task<Result<>>;
    explicit Walker(u64 directories = 32, u64 others = 32) : directories_(directories), others_(others) {}

    // Starts work that goes deeper. A directory may wait for what is in it, so it must not wait for a turn: if none is free, it
    // runs to its end within this call.
    Task<> descend(TaskGroup& group, Work work);
    // Waits for a turn, and starts work that does not go deeper.
    Task<> visit(TaskGroup& group, Work work);
    // Waits for the group, and returns the first error of the whole walk.
    Task<Result<>> join(TaskGroup& group);
    const Result<>& outcome() const { return outcome_; }

    struct Directory {
        InodeId id;
        std::string path; // for messages; may be empty
        u32 depth = 0;
        Directory below(const std::string& name, InodeId inode) const;
    };
    // Each of these may be null.
    struct Visitor {
        std::function<Work(const std::vector<shard::DirEntry>&)> page{}; // runs before the others
        std::function<Work(std::string name, InodeId)> other{}, directory{};
    };
    // Returns when the work on all entries has ended. A directory that is removed has none. It holds one page at a time.
    Work eachEntry(InodeRequests& inodes, const Directory& dir, const Visitor& visitor);

private:
    Task<> run(Work work, Semaphore* turn);

    Semaphore directories_, others_;
    Result<> outcome_ = Ok{};
};

} // namespace skua::client
