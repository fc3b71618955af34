#include "blocks/work/background.h"

#include <algorithm>

namespace skua::blocks {

Task<> Background::turn() {
    const u64 last = clock_.now().value + kPatienceNs;
    for (u64 now = clock_.now().value; clientsAreHere() && now < last; now = clock_.now().value) {
        if (running_ == 0 && now >= next_.value) break;
        const u64 left = next_.value > now ? next_.value - now : 0;
        Sleep nap(clock_, std::clamp<u64>(left, kMillisecond, last - now + 1));
        co_await nap;
    }
    if (running_++ == 0) began_ = clock_.now();
}

void Background::done() {
    if (--running_ != 0) return;
    const u64 now = clock_.now().value;
    next_ = Monotonic{now + kRest * (now - began_.value)};
}

} // namespace skua::blocks
