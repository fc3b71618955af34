// SpaceWait: a writer that finds the disks full waits while the shards free past versions and replaced blocks.
//
// The shards free these only while the disks are full (shard/reclaim.h). A writer that gave up at once would remove its blocks
// and so end the shortage, and a large file would never fit.
#pragma once

#include <functional>
#include <string>
#include "core/async/sync.h"

namespace skua::client {

class Client;

// What the shards report.
struct SpaceOutlook {
    u64 bytes = 0;          // of past versions and replaced blocks; some of them may never free space on the disks
    u64 garbage_blocks = 0; // the disks have yet to erase them
    bool soon = false;      // some of the bytes will be freed within a minute
};

// Decides how long writers wait.
class SpacePatience {
public:
    static constexpr u64 kReaction = 20 * kSecond; // for shards to notice full disks, and for disks to erase and report
    static constexpr u64 kLongest = 2 * kMinute;
    static constexpr u64 kAfterFailure = 5 * kMinute; // writers fail at once for so long, unless more data is removed

    void hear(Monotonic now, const SpaceOutlook& outlook);
    // For a writer that has found no room since `since`.
    bool worthWaiting(Monotonic since, Monotonic now);

private:
    SpaceOutlook outlook_;
    Monotonic heardAt_, expectedUntil_, hopelessUntil_;
    u64 hopelessBytes_ = 0;
};

class SpaceWait {
public:
    explicit SpaceWait(Client& client) : client_(client) {}

    // Returns false if the writer should report NoSpace. Otherwise it has paused, and the writer should look for room again.
    Task<bool> pause(Monotonic since);
    void stop() { stopped_ = true; }

    std::function<void(const std::string&)> tell; // shows the reason to the user; null: it is logged

private:
    Task<> askShards();
    void explain();

    Client& client_;
    SpacePatience patience_;
    Monotonic heardAt_, explainAgain_;
    Event heard_;
    bool asking_ = false, stopped_ = false;
};

} // namespace skua::client
