// LeaderEffects: the Leader that a state machine gets during a call. What it wishes becomes effects of this turn.
#pragma once

#include "raft/replica/replica.h"

namespace skua::raft {

class LeaderEffects final : public Leader {
public:
    LeaderEffects(Replica& replica, Moment now, Random& random, Effects& out)
        : replica_(replica), now_(now), random_(random), out_(out) {}

    void propose(std::string body) override { proposeAt({}, std::move(body)); }
    void proposeAt(Wall wall, std::string body) override {
        Entry entry;
        entry.wall = wall;
        entry.kind = EntryKind::kCommand;
        entry.server = entry.own = true;
        entry.payload.value = std::move(body);
        (void)replica_.propose(now_, std::move(entry), out_); // may be lost, as all of a leader's own entries
    }
    void call(GroupId to, std::string body, u64 token) override {
        out_.calls.push_back({replica_.id(), to, std::move(body), token});
    }
    void tellHost(std::string address, std::string body, u64 token) override {
        out_.tells.push_back({replica_.id(), std::move(address), std::move(body), token});
    }
    Random& random() override { return random_; }
    void trouble(const std::string& what, std::string text) override { replica_.setTrouble(what, std::move(text)); }

private:
    Replica& replica_;
    const Moment now_;
    Random& random_;
    Effects& out_;
};

} // namespace skua::raft
