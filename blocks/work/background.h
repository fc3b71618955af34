// Background: how much of a disk its background work may use: repair, moves to emptier disks, reads for other servers, and
// verification. One rule for all of it together: while clients use the disk, one piece of work at a time and a quarter of the
// disk's time; otherwise all of it.
//
//   co_await disk.background.turn();
//   (one read or write)
//   disk.background.done();
#pragma once

#include "core/async/clock.h"
#include "core/async/task.h"

namespace skua::blocks {

class Background {
public:
    explicit Background(Clock& clock) : clock_(clock) {}
    void clientCame() { client_ = clock_.now(); }
    bool clientsAreHere() const { return client_.value != 0 && clock_.now().value < client_.value + kBusyNs; }
    // Waits until the work may begin, but never longer than kPatienceNs: whoever asked would give up.
    Task<> turn();
    void done();

    static constexpr u64 kBusyNs = kSecond; // after a client's request
    static constexpr u64 kPatienceNs = 2 * kSecond;
    static constexpr u64 kRest = 3; // times as long as the work took: the disk is the clients' alone

private:
    Clock& clock_;
    Monotonic client_, began_, next_;
    u32 running_ = 0;
};

} // namespace skua::blocks
