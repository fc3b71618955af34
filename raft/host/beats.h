// Beats: liveness between this process and each other one, for all groups at once (peer_messages.h). A beat names the groups
// that we lead there, by a hash; the answer says whether the other process follows us in all of them.
//
// Thread-safety: none; pure.
#pragma once

#include <deque>
#include <map>
#include <vector>
#include "raft/host/peer_messages.h"

namespace skua::raft {

class Beats {
public:
    // `process`: drawn when this process started, so that answers to an earlier one are recognised.
    explicit Beats(u64 process) : process_(process) {}

    bool due(Monotonic now) const { return now >= nextAt_; }
    void next(Monotonic at) { nextAt_ = at; }
    // The beat for `to`; `led`: the groups that we lead and of which it has a member.
    Beat beat(ServerId to, std::vector<Led> led, Monotonic now);

    struct Followed {
        Led led;
        bool follows = false; // false: the group has to speak to that host itself
    };
    // What the answer to a beat says of each group in that beat, which was sent at `answer.sent`. Nothing: it is late, or names
    // no group; then the next beat lists them.
    std::vector<Followed> heard(ServerId from, const Heard& answer, Monotonic now);

private:
    struct Pair { // this process and another one
        bool list = false;
        std::deque<std::pair<Monotonic, std::vector<Led>>> sent;
    };
    const u64 process_;
    std::map<ServerId, Pair> pairs_;
    Monotonic nextAt_;
};

} // namespace skua::raft
