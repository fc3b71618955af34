#include "client/meta/session.h"

namespace skua::client {

Task<> Session::run() {
    CHECK(!running_);
    running_ = true;
    Monotonic turn{clock_.now().value + terms_.renew_ns};
    while (!stopped() && terms_.needed()) {
        if (terms_.due) turn = terms_.due();
        if (const Monotonic now = clock_.now(); now < turn) {
            auto waiting = signal_.wait(clock_, turn.value - now.value);
            (void)co_await waiting;
            continue;
        }
        co_await terms_.renew();
        if (!terms_.due) turn.value += ((clock_.now().value - turn.value) / terms_.renew_ns + 1) * terms_.renew_ns;
    }
    running_ = false;
}

} // namespace skua::client
