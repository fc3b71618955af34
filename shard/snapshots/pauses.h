// Pauses: a leader refuses the writes of a volume between Freeze and Cut.
//
// The coordinator sends Cut only when all shards have answered Freeze. So if every pause lasts until its Cut, there is a moment
// at which all shards have the rows that they cut. A pause exists only in the leader's memory, because a refusal in apply() would
// be remembered as the request's answer. A new leader therefore refuses Cut.
#pragma once

#include <map>
#include "shard/context.h"

namespace skua::shard::snapshots {

class Pauses {
public:
    // For every write that is not the leader's own. Busy: its volume is paused.
    Result<> admit(const Reading& r, const Request& request);
    // After the entry has succeeded.
    void applied(const Request& request);

private:
    // It stays when its time is over, so that a repeated Freeze cannot begin it again.
    struct Pause {
        SnapshotId snapshot;
        Age until;
    };
    bool isPaused(InodeId volume, Age now) const;
    bool touchesPausedVolume(const Reading& r, const Request& request) const;

    std::map<InodeId, Pause> pauses_; // by volume
};

} // namespace skua::shard::snapshots
