// Session: something that a shard keeps for this client only while the client renews it. Locks, leases, claims and
// reservations of ids each have one.
//
// The user supplies the request. The session decides when it is sent, and how long an answer may be relied on. One request is
// under way at a time, so a shard that does not answer delays only its own sessions. A request that fails is repeated at the
// next turn. Whether the shard has really ended a session is known only from its answer, which the user reads.
//
// The user also supplies an event, which several sessions may share. A pulse makes the session look at needed() and due() again,
// and setting the event stops it for good. A session belongs to the clock's thread, and must outlive its task.
#pragma once

#include <algorithm>
#include <functional>
#include "core/async/sync.h"

namespace skua::client {

class Session {
public:
    struct Terms {
        u64 trusted_ns = 0;               // How long a confirmation lasts. It must be shorter than the shard waits.
        u64 renew_ns = 0;                 // The time between two turns. A slow answer does not move the later turns.
        std::function<bool()> needed;     // The task ends when this returns false.
        std::function<Task<>()> renew;    // Sends the request, and calls confirm() if the shard agrees.
        std::function<Monotonic()> due{}; // If it is set, it names the next turn instead of `renew_ns`.
    };
    Session(Clock& clock, Event& signal, Terms terms) : clock_(clock), signal_(signal), terms_(std::move(terms)) {}
    Session(const Session&) = delete;

    // The shard has accepted a request. Only the time of sending is safe to count from, because the answer may have been slow.
    void confirm(Monotonic asked) { validUntil_ = std::max(validUntil_, Monotonic{asked.value + terms_.trusted_ns}); }
    // True while the shard certainly keeps the session. Otherwise it may be lost.
    bool valid() const { return clock_.now() < validUntil_; }
    bool stopped() const { return signal_.isSet(); }

    // Renews until the session is stopped or no longer needed.
    Task<> run();
    // Does the same in the background, unless it runs already. The user calls this whenever needed() may have become true.
    void keep(TaskGroup& tasks) {
        if (!running_ && !stopped() && terms_.needed()) tasks.spawn(run());
    }

private:
    Clock& clock_;
    Event& signal_;
    const Terms terms_;
    Monotonic validUntil_;
    bool running_ = false;
};

} // namespace skua::client
