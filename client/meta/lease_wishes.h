// LeaseWishes: when a client asks for the lease on a directory that exists already. Pure.
//
// A lease costs a commit, and other clients wait for it if this one fails. So the client asks only during a burst of changes.
#pragma once

#include <map>
#include "core/base/types.h"

namespace skua::client {

class LeaseWishes {
public:
    static constexpr u64 kBurst = 8; // changes
    static constexpr u64 kBurstEndsAfter = 250 * kMillisecond;
    static constexpr u64 kAskAgainAfter = 2 * kSecond; // for one directory
    static constexpr u64 kMayArriveFor = 6 * kMinute;  // Shards refuse a request after five minutes.
    static constexpr std::size_t kMostAsked = 4'096;

    // A program changes a name in a directory that this client has not just made.
    void changed(Monotonic now) {
        if (now.value >= lastAt_.value + kBurstEndsAfter) changes_ = 0;
        changes_++;
        lastAt_ = now;
    }
    // A request has timed out. If it arrived under a lease, it would change the directory behind the tree's back.
    void unanswered(Monotonic now) { noneBefore_ = {now.value + kMayArriveFor}; }
    bool safe(Monotonic now) const { return now >= noneBefore_; }

    // True: the caller should ask now.
    bool ask(InodeId dir, Monotonic now) {
        if (!safe(now) || changes_ < kBurst) return false;
        if (again_.size() >= kMostAsked) again_.clear();
        Monotonic& again = again_[dir];
        if (now < again) return false;
        again = {now.value + kAskAgainAfter};
        return true;
    }

private:
    u64 changes_ = 0; // of the current burst
    Monotonic lastAt_, noneBefore_;
    std::map<InodeId, Monotonic> again_;
};

} // namespace skua::client
