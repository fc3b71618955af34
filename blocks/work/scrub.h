// ScrubWorker: checks that the blocks of one disk are still what was written, and tells the shards about those that are not.
//
// Once in scrub_ns it reads every block, and asks the shards which blocks the disk should have. Damaged and missing blocks are
// reported with ReportBad, and the shards then have them repaired (repair.h). It erases nothing. Its progress is saved on the
// disk (scrub_state.h), so it continues there after a restart. The regular reads give way to clients (background.h). It also
// checks the parity of the spans whose first block it has, unless that has been done (parity.h).
#pragma once

#include <deque>
#include "blocks/work/scrub_state.h"
#include "blocks/work/worker.h"

namespace skua::blocks {

class ScrubWorker : Worker {
public:
    ScrubWorker(const Context& context, Served& disk) : Worker(context), disk_(disk) {}
    // Loads the saved progress, and scrubs until the process stops.
    Task<> beginScrub();
    // Reports all blocks that the disk misses, without pauses. It works with or without beginScrub().
    Task<> reportMissing();

private:
    struct Again { // when a block that is marked bad is looked at next
        Monotonic at;
        u64 wait_ns = 0;
        bool told = false; // its shard knows
    };
    Task<> scrub();
    Task<> scrubNext();
    u64 paceOf() const;
    Task<> reportMarked();
    Task<> recheck();
    Task<> lookForMissing();
    Task<Result<bool>> reportMissingAfter(ShardId shard, ContentId& after, u32 contents, bool with_parity);
    Task<Result<>> reportMissingOf(ContentId content, bool with_parity);
    Task<> queueUnchecked(ContentId content, const std::vector<SpanRecord>& spans);
    Task<> checkUnchecked();
    Task<Result<>> reportBad(BlockServiceId service, std::vector<BlockId> blocks);

    static constexpr u64 kCatchUp = 10 * kSecond;
    Served& disk_;
    u64 missing_ = 0; // blocks that this disk was found to miss
    ScrubState state_;
    std::map<BlockId, Again> marked_;
    std::deque<std::pair<ContentId, SpanRecord>> unchecked_; // checkUnchecked() runs while it is not empty
};

} // namespace skua::blocks
