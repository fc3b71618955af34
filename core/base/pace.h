// PaceMeter: measures how fast a disk or a network link is while it has work, however much work it gets.
//
// The caller reports each finished operation with the time that a reference device would need for it. The meter divides the
// time in which any operation was under way by that, so a long queue does not make a device look slow. It takes a sample at most
// once a second and answers with the median of the last five, so one stall does not either. It is pure, and belongs to one
// thread.
#pragma once

#include <deque>
#include "core/base/fields.h"
#include "core/base/types.h"

namespace skua {

struct Pace {
    u32 permille = 0; // of the reference device's time, so 2000 is half as fast; 0: the device had too little work lately
    u64 peer = 0;     // the one that caused most of the work; 0: no single one did
    FIELDS(permille, peer)
};

class PaceMeter {
public:
    static constexpr std::size_t kSamples = 5;
    static constexpr u64 kMemoryNs = 5 * kMinute; // older samples do not count

    // Call it in the order of `ended`.
    void add(Monotonic began, Monotonic ended, u64 reference_ns, u64 peer = 0);
    Pace pace(Monotonic now) const;
    u64 busyNs() const { return busyNs_; } // since the start

private:
    struct Sample {
        Monotonic ended;
        Pace pace;
    };
    struct Open {
        u64 busy_ns = 0, reference_ns = 0;
        u64 peer = 0, lead_ns = 0; // the peer that has had more time than all others together, if any has, and how much more
    };
    std::deque<Sample> samples_;
    Open open_;
    Monotonic counted_; // the time before this is part of busyNs_, or was idle
    u64 busyNs_ = 0;
};

} // namespace skua
