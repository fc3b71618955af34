// Closes: with durable=fsync, the commits of files whose close() has returned already.
//
// No change may be committed before a file that was closed earlier, so every change waits for those closes. In a leased directory
// that takes no time: the file is in the batch, which keeps the order. A close() waits for them only briefly, and its commit does
// the rest of the waiting. Calls that wait together have no order among themselves, so their commits run side by side.
#pragma once

#include <map>
#include "core/async/sync.h"

namespace skua::vfs {

class Closes {
public:
    static constexpr u64 kMostBytes = 64u << 20;
    struct Turn {
        u64 number = 0, after = 0; // for end(), and for upTo() before the commit
    };
    // Waits longer while too many are under way, too many bytes, or one for 5 s. `bytes`: at most kMostBytes.
    Task<Turn> begin(Clock& clock, u64 bytes) {
        const u64 after = last_, patient_until = clock.now().value + kBriefly;
        for (;;) {
            const u64 now = clock.now().value;
            const bool behind =
                bytes_ + bytes > kMostBytes || (anyUpTo(after) && now > underWay_.begin()->second.since + kLongest);
            if (!behind && (!anyUpTo(after) || now >= patient_until)) break;
            auto waiting = ended_.wait(clock, kBriefly);
            (void)co_await waiting;
        }
        bytes_ += bytes;
        auto room = room_.acquire();
        co_await room;
        const Turn turn{++last_, after};
        underWay_[turn.number] = {clock.now().value, bytes};
        co_return turn;
    }
    void end(u64 number) {
        bytes_ -= underWay_.extract(number).mapped().bytes;
        room_.release();
        ended_.pulse();
    }
    // A commit has failed that no program waited for.
    void failed(const Error& why) {
        failures_++;
        failure_ = why;
    }
    // As earlier(). All calls that wait during a failure get its error; if none waits, the next one does.
    Task<Result<>> earlierSucceeded() {
        const u64 known = reported_;
        co_await earlier();
        if (failures_ == known) co_return Ok{};
        reported_ = failures_;
        co_return failure_;
    }
    // Waits for those that have begun so far.
    Task<> earlier() { return upTo(last_); }
    Task<> upTo(u64 number) {
        while (anyUpTo(number)) {
            auto waiting = ended_.wait();
            (void)co_await waiting;
        }
    }

private:
    static constexpr u64 kMostUnderWay = 256, kBriefly = 10 * kMillisecond, kLongest = 5 * kSecond;
    struct UnderWay {
        u64 since = 0, bytes = 0;
    };
    bool anyUpTo(u64 number) const { return !underWay_.empty() && underWay_.begin()->first <= number; }

    Semaphore room_{kMostUnderWay};
    std::map<u64, UnderWay> underWay_;
    u64 last_ = 0, bytes_ = 0, failures_ = 0, reported_ = 0;
    Error failure_;
    Event ended_;
};

} // namespace skua::vfs
