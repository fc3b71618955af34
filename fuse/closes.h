// Closes: with durable=fsync, the commits of files whose close() has returned already.
//
// A rename must not become visible before the data that it publishes, so such calls wait for the closes that came before them.
#pragma once

#include <set>
#include "core/async/sync.h"

namespace skua::fuse {

class Closes {
public:
    // Waits while too many are under way. The number is for end().
    Task<u64> begin() {
        auto turn = room_.acquire();
        co_await turn;
        underWay_.insert(++last_);
        co_return last_;
    }
    void end(u64 number) {
        underWay_.erase(number);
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
    Task<> earlier() {
        const u64 last = last_;
        while (!underWay_.empty() && *underWay_.begin() <= last) {
            auto waiting = ended_.wait();
            (void)co_await waiting;
        }
        co_return Ok{};
    }

private:
    static constexpr u64 kMostUnderWay = 256;
    Semaphore room_{kMostUnderWay};
    std::set<u64> underWay_;
    u64 last_ = 0, failures_ = 0, reported_ = 0;
    Error failure_;
    Event ended_;
};

} // namespace skua::fuse
