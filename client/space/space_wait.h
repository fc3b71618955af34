// SpaceWait: a writer that finds the disks full waits while the shards free past versions and replaced blocks.
//
// The shards free these only while the disks are full (shard/space/reclaim.h). A writer that gave up at once would remove its
// blocks and so end the shortage, and a large file would never fit.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include "client/space/shared_question.h"
#include "client/space/space.h"
#include "core/data/rows.h"

namespace skua::client {

// What the shards report.
struct SpaceOutlook {
    u64 bytes = 0;          // of past versions and replaced blocks; some of them may never free space on the disks
    u64 garbage_blocks = 0; // the disks have yet to erase them
    bool soon = false;      // some of the bytes will be freed within a minute
    u32 disks_up = 0;
};

// Decides how long writers wait.
class SpacePatience {
public:
    static constexpr u64 kNotice = 15 * kSecond;  // for shards to hear that the disks are full
    static constexpr u64 kErasure = 20 * kSecond; // for disks to erase what was purged, and to report it
    static constexpr u64 kLongest = 2 * kMinute;
    static constexpr u64 kAfterFailure = kMinute; // writers fail at once for so long, unless the outlook improves

    explicit SpacePatience(u64 limit_ns) : limit_(std::min(limit_ns, kLongest)) {}

    void hear(Monotonic now, const SpaceOutlook& outlook);
    // Both are for a writer that has found no room since `since`. If it must fail, the others fail with it.
    bool worthWaiting(Monotonic since, Monotonic now);
    bool spaceIsComing(Monotonic since, Monotonic now) const;

private:
    const u64 limit_;
    SpaceOutlook outlook_;
    Monotonic heardAt_, expectedUntil_, hopelessUntil_;
    u64 hopelessBytes_ = 0;
};

class SpaceWait {
public:
    SpaceWait(Client& client, u64 limit_ns) : client_(client), patience_(limit_ns) {}

    // Claims::admit() for a writer that waits while space is being freed.
    Task<Result<>> admit(u64 bytes, FullSpan span);
    // Returns false if the writer should report NoSpace. Otherwise it has paused, and the writer should look for room again.
    Task<bool> pause(Monotonic since);
    // The same for a span that lacks only a parity block. It waits only if this client knows that space is being freed.
    Task<bool> pauseForParity(Monotonic since);
    // NoSpace: a file with so much data would use up all past versions, and still not fit.
    Task<Result<>> checkFile(Policy policy, u64 bytes);
    bool writersWait() const;
    void fileRemoved() { askAgain_ = {}; }
    void stop() { stopped_ = true; }

    std::function<void(const std::string&)> tell; // shows the reason to the user; null: it is logged
    std::function<bool(ContentId)> unwanted;      // spans of such a content do not wait; may be null
    std::function<bool()> reservedDataWaits;      // data in space from fallocate() is not committed yet; may be null

private:
    Task<Result<>> askShards();
    Task<> rest();

    Client& client_;
    SpacePatience patience_;
    Monotonic askAgain_, explainAgain_, waitsUntil_;
    SharedQuestion outlookAsked_;
    bool stopped_ = false;
};

} // namespace skua::client
