// OtherHosts: what other processes say of themselves in every frame: what their clock shows, and whether their disk has room.
//
// A leader hears all of its followers, so it can tell a wrong clock from the others:
//
//   our clock is within a minute of most others'? ─ yes ─► entries have its time
//                                              └─ no ─► they have the time in the middle of all clocks, and the groups that we
//                                              lead
//                                                       are handed to a host with the right time (successor.h)
//
// Thread-safety: none; pure.
#pragma once

#include <map>
#include "core/base/types.h"
#include "raft/consensus/moment.h"

namespace skua::raft {

inline constexpr u64 kDoubtfulJump = kDay; // ahead by this: the machine was off, or its clock is wrong
inline constexpr u64 kDoubtNs = kHour;     // so long after such a jump a clock may still be set right

class OtherHosts {
public:
    void hear(Moment now, ServerId from, Wall wall, bool low);
    void tick(Moment now);

    bool clocksAgree() const { return clocksAgree_; }   // ours and most other hosts', within a minute
    bool clockIsWrong() const { return clockIsWrong_; } // most others agree, and ours differs
    // The clock that a group goes by whose latest entry has the time `latest`: ours, unless it is wrong.
    Moment clockFor(Wall latest, Moment now) const;
    // A group's time is ahead of the clocks, and these are right as far as anybody can tell.
    bool isBack(Wall latest, Moment clock) const;
    // The clock did not just jump ahead by days, and most hosts agree on the time.
    bool sure(Monotonic now) const { return mostAgree_ && now >= doubtUntil_; }

    bool low(ServerId host) const;        // its disk has little room, as far as we have heard
    bool clockIsOff(ServerId host) const; // over a minute from most others
    // It was heard lately, has room and the right time.
    bool mayLead(ServerId host, Monotonic now) const;

private:
    struct Host {
        Monotonic at;
        i64 ahead = 0; // of our clock
        bool low = false;
    };
    void compareClocks(Monotonic now);
    bool isOff(const Host& host) const;

    std::map<ServerId, Host> hosts_;
    bool clocksAgree_ = true, clockIsWrong_ = false;
    bool mostAgree_ = true; // there is a time that most hosts have
    i64 earlier_ = 0,
        later_ = 0;        // from our clock to the middle of all; with an even number of clocks, to either one in the middle
    i64 wallBase_ = 0;     // our wall time less the monotonic time
    Monotonic clockSetAt_; // our clock jumped, or the process started
    Monotonic doubtUntil_; // our clock jumped so far ahead that it may be wrong
};

} // namespace skua::raft
