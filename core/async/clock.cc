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

} // namespace skua
