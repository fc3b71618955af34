#include "raft/host/frames.h"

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

} // namespace skua::raft
