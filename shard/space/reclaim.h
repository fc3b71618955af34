// Reclaim: when the disks fill up, a leader frees sooner what only waits to be freed (docs/using/cli.md, "Space").
//
//   Pressure::kShort       replaced blocks, and past versions whose retention has ended, wait one minute instead of 30
//   Pressure::kVeryShort   past versions that are 30 minutes old lose their retention, those first that would end first
//   Pressure::kFull        so do those that are one minute old
//
// The first of these goes on for five minutes after the pressure has ended, so that all of a purge is freed, not only its start.
// Retention ends only as far as the rest does not free a twentieth of the capacity; then the disks must report again.
// Each shard frees its share of that. It doubles the amount while writers take all of it, and after 90 seconds of full disks it
// no longer counts on the rest, which a database renews as fast as it is freed.
// Only the volumes with the most past versions lose them. Their number doubles while full disks get nothing from them.
// Files that a mount holds open, or that a snapshot keeps, stay. The leader chooses; the log entry names the rows, so replicas
// need no map.
#pragma once

#include "shard/context.h"
#include "shard/space/volume_ranks.h"

namespace skua::shard {

class Reclaim {
public:
    // Looks at a bounded number of rows, and returns what to propose.
    std::optional<FreeSooner> look(const store::Reader&, const Disks&, const VolumeRanks&, u16 shards, Age now);
    bool took() const { return taken_ > 0 || tookBefore_; } // from retention, in this round or the last

private:
    void beginRound(const store::Reader&, const Disks&, u16 shards, Age now);
    void chooseVolumes(const Disks&, const VolumeRanks&, Age now);
    void takeEnded(const store::Reader&, Age now, FreeSooner& out);
    void takeRetained(const store::Reader&, Age old_enough_at, FreeSooner& out);

    std::optional<ExpiryKey> nextEnded_, nextRetained_; // where the two searches go on
    Age nextLook_, nextRound_, until_;
    u64 reports_ = 0, bytesLeft_ = 0; // bytesLeft_: that this round may still take from retention
    u64 taken_ = 0;                   // from retention, in this round
    std::optional<Age> fullSince_;
    std::optional<VolumeRanks::Choice> chosen_; // for this round
    u32 widened_ = 0;
    u64 granted_ = 0; // bytesLeft_ at the start of this round
    bool tookBefore_ = false;
    bool countsOnEnded_ = true;
    bool tookOwn_ = false, takeForeign_ = false; // files whose inodes are in other shards go last, as their size is unknown
};

void freeSooner(Context&, const FreeSooner&);
GetWaiting::Reply waitingSpace(const Reading&);

} // namespace skua::shard
