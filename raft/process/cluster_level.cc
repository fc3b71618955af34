#include "raft/process/cluster_level.h"

#include <algorithm>
#include "core/base/log.h"
#include "core/base/version.h"

namespace skua::raft {

namespace {
constexpr u64 kAnnounceNs = 5 * kSecond;
constexpr u64 kSoonNs = 200 * kMillisecond;  // while the level rises, and until the registry knows this process
constexpr u64 kJustStartedNs = 10 * kSecond; // a new cluster should have its level before the first programs use it
} // namespace

Task<> ClusterLevel::follow(Server& server) {
    const Monotonic settled{ring_.now().value + kJustStartedNs};
    while (true) {
        bool soon = presence_.id().value == 0;
        if (!soon) {
            registry::Announce self;
            self.server = presence_.id();
            self.incarnation = presence_.incarnation();
            self.release = kRelease;
            self.level = kLevel;
            self.format = dir_.format();
            self.groups = server.leastLevel();
            self.hold = dir_.hold();
            // An error: the registry's leader runs release 2, which does not know this, or another process has our name.
            const auto told = co_await registrar_.query(kRegistryGroup, self);
            if (told) {
                server.setReadyLevel(told->ready);
                const bool rises =
                    told->ready < std::max(told->level, self.format) || (self.groups != 0 && self.groups < told->ready);
                soon = co_await take(*told);
                soon = soon || rises || (told->ready < kLevel && ring_.now() < settled);
            }
        }
        Sleep nap(ring_, toNextMultiple(ring_.now(), soon ? kSoonNs : kAnnounceNs));
        co_await nap;
    }
    co_return Ok{};
}

Task<bool> ClusterLevel::take(registry::Announce::Reply told) {
    if (told.level <= dir_.format() && told.hold.said <= dir_.hold().said) co_return false;
    Result<> done = Ok{};
    auto job = offload_.run([&] {
        if (told.level > dir_.format()) done = dir_.raiseFormat(told.level);
        if (done && told.hold.said > dir_.hold().said) done = dir_.setHold(told.hold);
    });
    co_await job;
    static log::OncePerSecond often;
    if (done) log::info("follows the cluster's level format={} hold={}", dir_.format(), dir_.hold().held);
    else if (often.allow())
        log::error("cannot follow the cluster's level level={} why=\"{}\"", told.level, done.error().message());
    co_return done.has_value();
}

} // namespace skua::raft
