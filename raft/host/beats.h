// Beats: liveness between this process and each other one, for all groups at once (peer_messages.h). A beat names the groups
// that we lead there, by a hash; the answer says whether the other process follows us in all of them.
//
// Thread-safety: none; pure.
#pragma once

#include <deque>
#include <map>
#include <vector>
#include "raft/replica/replica.h"

namespace skua::raft {

class Beats {
public:
    Beats(const Replicas& groups, Shared& shared) : groups_(groups), shared_(shared) {}

    // Sends a beat to every host that has a member of a group that we lead, once in `period_ns`.
    void tick(Monotonic now, u64 period_ns);
    void answer(Moment now, const Member& from, const Beat& beat, Effects& out);
    // Renews the leases of the groups in which that host follows us. The other groups speak to it themselves.
    void heard(Moment now, const Member& from, const Heard& answer, Effects& out);

private:
    struct Pair { // this process and another one
        bool list = false;
        std::deque<std::pair<Monotonic, std::vector<Led>>> sent;
    };
    const Replicas& groups_;
    Shared& shared_;
    std::map<ServerId, Pair> pairs_;
    Monotonic nextAt_;
};

} // namespace skua::raft
