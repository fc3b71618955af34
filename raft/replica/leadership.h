// Leadership: what a replica does while its group leads. It proposes entries, and runs the leader's part of the state machine,
// whose wishes become effects of the turn.
//
// Thread-safety: none; pure.
#pragma once

#include <map>
#include <string>
#include "raft/replica/group_clock.h"
#include "raft/replica/shared.h"

namespace skua::raft {

inline constexpr u64 kQuietNs = 2 * kSecond, kQuietTickNs = kSecond; // lead() of a group in which nothing happens

class Leadership {
public:
    Leadership(Replica& replica, const ReplicaRows& rows, GroupClock& clock, Shared& shared)
        : replica_(replica), rows_(rows), clock_(clock), shared_(shared) {}

    bool leading() const { return leading_; } // The group leads, and the machine was told so.
    // What the machine wants `skua status` to show.
    const std::map<std::string, std::string>& troubles() const { return troubles_; }

    // Tells the machine when leading begins, with an entry of our own term in the rows, and when it ends. The group is open.
    void followRole(Moment now, Effects& out);
    void end(const Error& why, Effects& out);
    // Appends an entry if we lead. OutcomeUnknown: the replica went down meanwhile.
    Error propose(Moment now, Entry entry, Effects& out);
    void applied(Index index);
    Answer tell(Moment now, const Command& command, Effects& out);
    void heard(Moment now, u64 token, const Result<std::string>& answer, Effects& out);
    void tick(Moment now, Effects& out);
    void rowsTouched(Moment now, Effects& out); // Shared::touched

private:
    class Wishes;
    void touch();
    void lead(Moment now, Effects& out);
    void raiseLevel(Moment now, Effects& out);

    Replica& replica_;
    const ReplicaRows& rows_;
    GroupClock& clock_;
    Shared& shared_;
    bool leading_ = false; // in term `led_`
    Term led_;
    bool touched_ = false;        // listed in Shared
    Monotonic appliedAt_, ledAt_; // entries were applied; the machine's lead() was called
    LogLoad::OfGroup proposed_;   // not applied yet
    std::map<std::string, std::string> troubles_;
    Index levelAt_; // of the last entry that we proposed to raise the level
};

} // namespace skua::raft
