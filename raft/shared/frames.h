// Frames: what this process has to say to others, gathered during a turn, one frame for each of them (peer_messages.h).
//
// Thread-safety: none; pure.
#pragma once

#include <map>
#include <vector>
#include "raft/consensus/group_io.h"
#include "raft/shared/effects.h"
#include "raft/shared/peer_messages.h"

namespace skua::raft {

inline constexpr std::size_t kMaxFrameBytes = 2u << 20; // of messages in one frame; a single message may be larger

class Frames {
public:
    void say(GroupMessage message) { frames_[message.to.server].messages.push_back(std::move(message)); }
    void say(SnapshotMessage message) { frames_[message.to.server].snapshots.push_back(std::move(message)); }
    void say(ServerId to, Beat beat) { frames_[to].beat = std::move(beat); }
    void say(ServerId to, Heard heard) { frames_[to].heard = std::move(heard); }

    // Everything that was said since the last call, from `self`, whose clock shows `wall`. `low`: its disk has little room.
    void take(const Member& self, Wall wall, bool low, std::vector<Effects::Frame>& out);

private:
    std::map<ServerId, PeerFrame> frames_;
};

// The messages of one group, which leave at the end of a turn, and not before the write that they depend on is durable.
class Outbox {
public:
    void hold(GroupEffects::Send send);
    // This write of the group is durable, and all before it.
    void durable(u64 write);
    void release(Frames& frames);
    void clear() { held_.clear(); }

private:
    u64 durable_ = 0;
    std::vector<GroupEffects::Send> held_;
};

} // namespace skua::raft
