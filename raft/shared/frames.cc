#include "raft/shared/frames.h"

#include "core/base/probe.h"
#include "core/base/sim_check.h"

namespace skua::raft {

void Frames::take(const Member& self, Wall wall, bool low, std::vector<Effects::Frame>& out) {
    for (auto& [to, frame] : std::exchange(frames_, {})) {
        std::vector<GroupMessage> messages = std::exchange(frame.messages, {});
        std::vector<SnapshotMessage> snapshots = std::exchange(frame.snapshots, {});
        std::size_t bytes = 0;
        auto send = [&] {
            frame.from = self;
            frame.wall = wall;
            frame.low = low;
            out.push_back({to, wire::encode(frame)});
            frame = {};
            bytes = 0;
        };
        for (GroupMessage& m : messages) {
            const std::size_t size = wire::sizeOf(m);
            if (bytes != 0 && bytes + size > kMaxFrameBytes) send();
            bytes += size;
            frame.messages.push_back(std::move(m));
        }
        if (bytes != 0 || frame.beat || frame.heard) send();
        for (SnapshotMessage& m : snapshots) { // large: each in a frame of its own
            frame.snapshots.push_back(std::move(m));
            send();
        }
    }
}

// While the log has no room the leader says the same again and again, and the answers wait: the last one says it all.
void Outbox::hold(GroupEffects::Send s) {
    const auto* appended = std::get_if<Appended>(&s.message.body);
    if (appended && !held_.empty() && s.after > durable_) {
        GroupEffects::Send& last = held_.back();
        const auto* before = std::get_if<Appended>(&last.message.body);
        if (before && last.after == s.after && last.message.to == s.message.to && last.message.term == s.message.term &&
            before->agrees == appended->agrees && before->up_to == appended->up_to) {
            PROBE("an answer waits for the log, and a newer one takes its place");
            last = std::move(s);
            return;
        }
    }
    held_.push_back(std::move(s));
}

void Outbox::release(Frames& frames) {
    std::erase_if(held_, [&](GroupEffects::Send& s) {
        if (s.after > durable_) return false;
        frames.say(std::move(s.message));
        return true;
    });
}

void Outbox::durable(u64 write) {
    SIM_CHECK(write >= durable_);
    durable_ = write;
}

} // namespace skua::raft
