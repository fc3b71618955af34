// LeaseWishes: when a client asks for the lease on a directory that exists already. Pure.
//
// A lease costs a commit, and other clients wait for it if this one fails. So the client asks only during a burst of changes.
// If programs wait for every commit anyway, a lease saves only lookups, and the burst must be a long one in one directory.
#pragma once

#include <map>
#include "core/base/types.h"

namespace skua::client {

class LeaseWishes {
public:
    static constexpr u64 kBurst = 8, kBurstIfWaiting = 64; // changes
    static constexpr u64 kBurstEndsAfter = 250 * kMillisecond;
    static constexpr u64 kAskAgainAfter = 2 * kSecond; // for one directory
    static constexpr u64 kMayArriveFor = 6 * kMinute;  // Shards refuse a request after five minutes.
    static constexpr std::size_t kMostAsked = 4'096;

    // `waiting`: programs wait for the commit of every change.
    explicit LeaseWishes(bool waiting = true) : waiting_(waiting) {}

    // A program changes a name in a directory that this client has not just made.
    void changed(InodeId dir, Monotonic now) {
        if (now.value >= lastAt_.value + kBurstEndsAfter || (waiting_ && dir != lastDir_)) changes_ = 0;
        changes_++;
        lastDir_ = dir;
        lastAt_ = now;
    }
    // A request has timed out. If it arrived under a lease, it would change the directory behind the tree's back.
    void unanswered(Monotonic now) { noneBefore_ = {now.value + kMayArriveFor}; }
    bool safe(Monotonic now) const { return now >= noneBefore_; }

    // True: the caller should ask now.
    bool ask(InodeId dir, Monotonic now) {
        if (!safe(now) || changes_ < (waiting_ ? kBurstIfWaiting : kBurst)) return false;
        if (again_.size() >= kMostAsked) again_.clear();
        Monotonic& again = again_[dir];
        if (now < again) return false;
        again = {now.value + kAskAgainAfter};
        return true;
    }

private:
    bool waiting_;
    u64 changes_ = 0; // of the current burst
    InodeId lastDir_;
    Monotonic lastAt_, noneBefore_;
    std::map<InodeId, Monotonic> again_;
};

} // namespace skua::client
