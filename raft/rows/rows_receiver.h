// RowsReceiver: gets the rows of groups whose log here is too far behind, from their leaders (peer_messages.h), and puts them in
// the place of what is here.
//
//   begin(): a mark replaces all that the group has here, in one batch that reads nothing (it may be damaged)
//   ─► take() part after part ─► the last one brings the applied row and removes the mark ─► flushed() ─► the group's log begins
//   there
//
// A start that finds the mark asks for the rows again. The earlier applied row stays beside the mark, because the log continues
// it. Thread-safety: none; pure.
#pragma once

#include <functional>
#include <map>
#include <vector>
#include "raft/consensus/entry.h"
#include "raft/consensus/moment.h"
#include "raft/shared/frames.h"
#include "raft/shared/group_loops.h"

namespace skua::raft {

inline constexpr u64 kAskAgainNs = 500 * kMillisecond;

class RowsReceiver {
public:
    explicit RowsReceiver(GroupLoops& loops) : loops_(loops) {}

    enum class Written : u8 {
        kYes,
        kNoRoom,  // the disk is full: it is asked for again later
        kRefused, // the disk refused it for another reason
    };
    // Puts the mark in the place of the group's rows.
    Written discard(GroupId group, const Applied& now_applied, u64 number = 0);
    // Takes the offer in `message`; `now_applied`: what the rows here have, `offered`: what the offered ones have.
    Written begin(Moment now, const SnapshotMessage& message, const Applied& now_applied, Applied offered, Frames& frames);
    // `flush`: set with the last part: the rows have to be flushed, then flushed() wants that number.
    Written take(Moment now, const SnapshotMessage& message, RowsPart& part, u64& flush, Frames& frames);

    struct Installation {
        Member from;
        u64 number = 0, part = 0; // the next part
        Applied applied;
        std::string done{}; // keys below this one are as they shall be
        Monotonic asked, heard;
        u64 flush = 0; // it waits for this flush
    };
    // Ends the installations that have waited for this flush, and returns them.
    std::map<GroupId, Installation> flushed(u64 flush);

    bool has(GroupId group) const { return installing_.contains(group); }
    // All of it is here and about to be durable: a newer offer is of no use.
    bool flushing(GroupId group) const;
    void drop(GroupId group) { installing_.erase(group); }
    // Asks again for what did not come. `self`: the member that we are in the group; store 0: the group is not open.
    void tick(Moment now, const std::function<Member(GroupId)>& self, Frames& frames);

private:
    GroupLoops& loops_;
    std::map<GroupId, Installation> installing_;
    u64 lastFlush_ = 0;
};

} // namespace skua::raft
