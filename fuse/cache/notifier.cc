#include "fuse/cache/notifier.h"

#include "fuse/kernel/session.h"
#include "fuse/mount.h"

namespace skua::fuse {

Task<Result<>> Notifier::dropPages(u64 ino) {
    constexpr u64 kDroppedWithin = 10 * kSecond;
    const auto [at, idle] = next_.try_emplace(ino);
    if (!at->second) at->second = std::make_shared<Event>();
    const std::shared_ptr<Event> done = at->second;
    if (idle) mount_.start(dropWhileAsked(ino));
    auto waiting = done->wait(mount_.clock, kDroppedWithin);
    const bool in_time = co_await waiting;
    if (in_time) co_return Ok{};
    co_return Error(Code::Io, "old bytes of this file are still being read");
}

Task<> Notifier::dropWhileAsked(u64 ino) {
    while (next_[ino]) {
        const std::shared_ptr<Event> done = std::move(next_[ino]);
        auto job = run([this, ino] { session.dropPages(ino); });
        co_await job;
        done->set();
    }
    next_.erase(ino);
}

} // namespace skua::fuse
