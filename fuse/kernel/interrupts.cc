#include "fuse/kernel/interrupts.h"

#include <algorithm>
#include <cerrno>
#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {
constexpr u64 kLookAgain = 50 * kMillisecond; // at callers that have got a signal
constexpr u64 kTakesLong = kSecond;           // Faster requests do not depend on the servers that are missing.
constexpr u64 kEndsWithin = 10 * kSecond;     // A killed program first frees its memory, and then closes its files.
} // namespace

Interrupts::Flight::Flight(Interrupts& interrupts, fuse_req_t request, const Queue::Asked& what)
    : req(request),
      asked(what),
      interrupts_(interrupts),
      place_(interrupts.flights_.insert(interrupts.flights_.end(), this)),
      pid_(fuse_req_ctx(request)->pid),
      lookAt_(interrupts.mount_.clock.now().value + kTakesLong) {
    if (!std::exchange(interrupts.watching_, true)) interrupts.mount_.start(interrupts.watch());
    fuse_req_interrupt_func(request, onSignal, this);
}

// libfuse holds its locks, so the answer has to wait for watch().
void Interrupts::Flight::onSignal(fuse_req_t, void* flight) {
    Flight& self = *static_cast<Flight*>(flight);
    if (!self.signalled()) self.signalledAt_ = self.lookAt_ = self.interrupts_.mount_.clock.now().value;
    self.interrupts_.signal_.pulse();
}

void Interrupts::look(Flight& flight, u64 now) {
    // The pages that the kernel writes back must not be lost with the program that happens to send them.
    if (!flight.req || flight.asked.writes_back || now < flight.lookAt_) return;
    flight.lookAt_ = now + (flight.signalled() ? kLookAgain : kTakesLong);
    // Over io_uring, the kernel does not report a signal that came before the request.
    if (const auto until = closeUntil_.find(flight.asked.ino); flight.asked.closes && !flight.signalled())
        if (until != closeUntil_.end() && now < until->second) flight.signalledAt_ = now - kTakesLong;
    if (const std::optional<bool> dies = callers::fatalSignalPending(flight.pid_)) {
        if (*dies) fuse_reply_err(std::exchange(flight.req, nullptr), EINTR);
    } else if (flight.signalled() && now >= *flight.signalledAt_ + kTakesLong && serversMissing()) {
        std::erase_if(closeUntil_, [now](const auto& one) { return one.second <= now; });
        closeUntil_[flight.asked.ino] = now + kEndsWithin;
        // The program may live on. After EINTR it would take a change for not made, or a file for closed and durable.
        fuse_reply_err(std::exchange(flight.req, nullptr), flight.asked.repeatable ? EINTR : EIO);
    }
}

Task<> Interrupts::watch() {
    while (std::ranges::any_of(flights_, [](const Flight* flight) { return flight->req != nullptr; })) {
        auto next = signal_.wait(mount_.clock, kLookAgain);
        (void)co_await next;
        const u64 now = mount_.clock.now().value;
        for (Flight* flight : flights_) look(*flight, now);
    }
    watching_ = false;
}

} // namespace skua::fuse
