// LogWrites: the records of all groups on their way to the log that they share. One write carries what many groups have to say.
//
//   add(), carry() ─► gathered ─ next() ─► one write ─ durable() ─► which write of which group is done
//
// Thread-safety: none; pure.
#pragma once

#include <deque>
#include <map>
#include <vector>
#include "raft/consensus/group_io.h"
#include "raft/log/segment_format.h"

namespace skua::raft {

inline constexpr std::size_t kMaxWriteBytes = 8u << 20; // of one write to the log; a single record may be larger

class LogWrites {
public:
    // Of writes up to `group_write` of this group; that one is complete with the last record.
    void add(GroupId group, const std::vector<GroupRecord>& records, u64 group_write);
    // A record that an older segment has, written again (log_cut.h).
    void carry(RecordToWrite record);

    // Moves what was gathered into the next write and returns its number; 0 if there is nothing, or `most` writes are under way.
    u64 next(u64 most, std::vector<RecordToWrite>& records);
    // This write and all before it are durable. Returns the last complete write of each group that had records in them.
    std::map<GroupId, u64> durable(u64 write);

    u64 lastWrite() const { return lastWrite_; }
    u64 durableWrite() const { return durableWrite_; }
    bool carrying() const { return carrying_ != 0; } // carried records that are not durable yet

private:
    struct Logged {
        u64 write = 0, group_write = 0;
        bool again = false;   // carried
        RecordToWrite record; // Its payload is empty once it was given out.
    };
    std::deque<Logged> gathered_, logged_; // not given out yet; given out and not durable, in order
    u64 lastWrite_ = 0, durableWrite_ = 0;
    std::size_t carrying_ = 0;
};

} // namespace skua::raft
