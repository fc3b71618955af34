// ReadPlanner: decides how much the disk reads for a request that the cache cannot answer, and whether the cache keeps it.
//
// Clients read a large block in pieces, and several blocks of a disk at a time. So the first piece brings its whole run: up to
// kRunBytes of the block, in one disk request. That is a guess. The planner stops guessing while readers do not come for the
// other pieces of their runs, and begins again when they do. It does not guess on a disk that is so slow that seeks do not
// matter. A smaller read takes the rest of its block along if that is short, because the sums lie behind it.
//
// A client on this machine shares memory with the server. The disk can fill that memory, but the cache cannot trust it. So such
// a client's pieces bypass the cache, and cost no copy, until readers repeat one another.
//
// It is pure, and belongs to one thread.
#pragma once

#include <deque>
#include <map>
#include "core/data/rows.h"

namespace skua::blocks {

inline constexpr u32 kRunBytes = 8u << 20;

struct ReadPlan {
    u32 from = 0, to = 0; // of the block; it includes the request
    bool cached = false;  // false: exactly the request, from the disk, and into the reader's own buffer
    bool again = false;   // the piece was read lately
};

class ReadPlanner {
public:
    struct Request {
        BlockId id;
        u32 block_length = 0, offset = 0, length = 0;
        bool shares_memory = false;
        bool has_sums = false; // the cache has those of the block
    };
    explicit ReadPlanner(u64 cache_bytes) : cacheBytes_(cache_bytes) {}

    // The caller reports every request, also those that the cache can answer. `loading_bytes` are on their way from the disk.
    ReadPlan plan(const Request& request, u64 loading_bytes);
    // The disk has completed a request, and has worked on it for `ns`.
    void noteFetched(u32 bytes, u64 ns);

private:
    using Run = std::pair<BlockId, u32>; // a block, and where the run begins
    u32& piecesRead(const Run& run);

    const u64 cacheBytes_;
    std::map<Run, u32> recent_;            // a bit for each piece that was read; about as many runs as the cache could hold
    std::deque<Run> order_;                // the oldest first
    u32 doubt_ = 0;                        // rises with each piece that a guess would read, and falls when one is asked for
    u32 keepNext_ = 0;                     // pieces that are cached, although they could bypass the cache
    u64 fetchedBytes_ = 0, fetchedNs_ = 0; // of the last few large requests
};

} // namespace skua::blocks
