// Room: the memory that the large transfers of one loop may use together. They wait for it in the order in which they came.
#pragma once

#include <list>
#include "core/async/sync.h"
#include "s3/protocol/fault.h"

namespace skua::s3 {

class Room {
public:
    static constexpr u64 kMostForOne = 48u << 20, kWaitNs = 20 * kSecond;

    Room(Clock& clock, u64 bytes) : clock_(clock), free_(std::max(bytes, kMostForOne)) {}
    // For an object of this size. Returns what the caller must give back.
    Task<Outcome<u64>> take(u64 size) {
        const u64 bytes = std::min(kMostForOne, 3 * std::min(size, kMostForOne)), until = clock_.now().value + kWaitNs;
        Event turn;
        const auto place = queue_.insert(queue_.end(), &turn);
        const auto fits = [&] { return place == queue_.begin() && bytes <= free_; };
        for (u64 now = clock_.now().value; !fits() && now < until; now = clock_.now().value) {
            auto called = turn.wait(clock_, until - now);
            (void)co_await called;
        }
        const bool taken = fits();
        if (taken) free_ -= bytes;
        queue_.erase(place);
        give(0);
        if (taken) co_return bytes;
        co_return Fault(Why::SlowDown, "The gateway has no memory for another large transfer. Please try again.");
    }
    void give(u64 bytes) {
        free_ += bytes;
        if (!queue_.empty()) queue_.front()->pulse();
    }

private:
    Clock& clock_;
    u64 free_;
    std::list<Event*> queue_;
};

} // namespace skua::s3
