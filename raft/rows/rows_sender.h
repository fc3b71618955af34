// RowsSender: sends the rows of groups that we lead to members that are behind the log, part after part (peer_messages.h).
//
// A few snapshots at a time, in the order in which they were wanted. A member that does not answer takes nobody's place.
// Thread-safety: none; pure.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>
#include "core/base/random.h"
#include "raft/consensus/moment.h"
#include "raft/shared/frames.h"
#include "raft/shared/group_loops.h"

namespace skua::raft {

inline constexpr std::size_t kPartBytes = 1u << 20; // of rows, in one part of a snapshot
inline constexpr std::size_t kMaxSending = 4;       // snapshots at a time
inline constexpr u64 kOfferDeadNs = 2 * kSecond, kSnapshotDeadNs = 10 * kSecond;

class RowsSender {
public:
    RowsSender(GroupLoops& loops, std::size_t part_bytes) : loops_(loops), partBytes_(part_bytes) {}

    void want(GroupId group, const Member& to);

    struct Offer {
        Member self;
        OfferRows rows;
    };
    // What the group offers to this member now; none: it has nothing to offer, or the member needs it no more.
    using MakeOffer = std::function<std::optional<Offer>(GroupId group, const Member& to)>;
    void offer(Moment now, Random& random, const MakeOffer& make, Frames& frames);

    enum class Stream : u8 {
        kGoesOn,
        kEnded,      // the member has all it wants
        kUnreadable, // a row could not be read: these rows are of no use to anybody
    };
    Stream asked(Moment now, const SnapshotMessage& message, const AskRows& ask, Frames& frames);

    using Target = std::pair<GroupId, Member>;
    // Streams whose member has not been heard for long end.
    std::vector<Target> giveUp(Monotonic now);
    // Nothing of this group is sent any more; returns the members that were to get it.
    std::vector<Member> drop(GroupId group);

private:
    struct Sending {
        GroupId group;
        Member to;
        std::unique_ptr<store::Reader> rows;
        std::string cursor; // the next key, with the group's prefix
        u64 part = 0;       // the number of `last`, which may be asked for again
        std::optional<RowsPart> last;
        Monotonic begun, heard; // heard 0: nothing was asked for yet
    };
    RowsPart nextPart(Sending& s) const;

    GroupLoops& loops_;
    const std::size_t partBytes_;
    std::map<u64, Sending> sending_; // by number
    std::deque<Target> wanted_;
};

} // namespace skua::raft
