// GroupClock: the wall time that a group's entries get here.
//
// A group's time only grows, and shards keep their past in that order. If all clocks were ahead for a while, the group's time is
// ahead of the clocks when they are right again. Then it stands still, but commands that fit where the clocks are
// (StateMachine::fits) get the real time. The latest time is kept beside (AppliedUpTo::wall), so that the others stay behind it.
//
// Thread-safety: none; pure.
#pragma once

#include "raft/consensus/group.h"
#include "raft/rows/replica_rows.h"
#include "raft/shared/other_hosts.h"

namespace skua::raft {

class GroupClock {
public:
    GroupClock(const OtherHosts& hosts, const ReplicaRows& rows) : hosts_(hosts), rows_(rows) {}

    // The group begins in this process; its log ends at the time `latest`.
    void begin(Moment now, Wall latest);
    // The clock that the group goes by. No `group`: it is not open.
    Moment clock(Moment now, const Group* group) const;
    // The time of a command that fits before earlier entries; 0: the group's own time.
    Wall wallFor(Moment now, const Group& group, std::string_view body);
    // As an entry made now would have.
    Time time(Moment now, const Group* group) const;

private:
    const OtherHosts& hosts_;
    const ReplicaRows& rows_;
    Wall back_;            // the latest that wallFor() gave
    Monotonic doubtUntil_; // the group was silent for days, by a clock that may be wrong
};

} // namespace skua::raft
