// Watchers: which mounts have looked at which inodes lately, and the notices that they have not fetched yet.
//
// All of this is in the leader's memory. Each reply to Watch has a cursor, which the next Watch must bring back. After a lost
// reply, a change of the leader or an overflow, the cursors differ, and the mount is told that it has missed notices. Notices are
// derived from the rows that a log entry writes, so no operation can forget to send one.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>
#include "shard/schema.h"

namespace skua::shard {

class Watchers {
public:
    static constexpr u64 kRemembered = 30 * kSecond;   // at least; mounts cache for 10 s
    static constexpr std::size_t kMostLooks = 250'000; // in that time, of all mounts
    static constexpr std::size_t kMostNotices = 4'096; // that wait for one mount
    static constexpr std::size_t kMostWatchers = 16'384;

    // `random`: no other leader begins its cursors near this number.
    explicit Watchers(u64 random = 0) : lastCursor_(random >> 1) {}

    // None: there is nothing to tell yet, and the request may wait.
    std::optional<Result<Watch::Reply>> poll(ClientId, const Watch&, Age now, bool last);
    // The cursor is 0 for a client that does not watch.
    Watch::Reply peek(ClientId) const;
    // Does nothing for a client that does not watch.
    void looked(ClientId, InodeId);
    // The writer gets no notice. It has looked at what it has changed.
    void wrote(ClientId writer, const store::Transaction&);
    void tell(ClientId, const Notice&);
    void forgetOld(Age now);

private:
    struct Watcher {
        u64 cursor = 0;
        Age heard;
        std::set<Notice> notices;
    };
    using Looks = std::unordered_map<InodeId, std::vector<ClientId>>; // sorted; the map is never iterated
    std::vector<ClientId> othersAt(InodeId, ClientId but) const;
    void makeGap(Watcher&);
    void turnOver();

    std::map<ClientId, Watcher> watchers_;
    Looks recent_, earlier_;
    std::size_t looks_ = 0; // in recent_
    Age turned_;
    u64 lastCursor_;
};

} // namespace skua::shard
