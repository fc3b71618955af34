#include "core/async/clock.h"

namespace skua {

void Sleep::await_suspend(std::coroutine_handle<> h) noexcept {
    waiter_ = h;
    clock_.arm(*this, Monotonic{clock_.now().value + ns_});
}

Task<> sleepFor(Clock& clock, u64 ns) {
    Sleep nap(clock, ns);
    co_await nap;
}

u64 readClock(clockid_t which) {
    timespec t;
    clock_gettime(which, &t);
    return static_cast<u64>(t.tv_sec) * kSecond + static_cast<u64>(t.tv_nsec);
}

} // namespace skua
