#include "client/mounts/unmount.h"

#include <fmt/format.h>
#include <sys/mount.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include "client/host/programs.h"
#include "client/mounts/driver_link.h"
#include "client/mounts/mount_table.h"

namespace skua::client {

namespace {

constexpr u64 kBeforeUnmountMs = 55'000; // systemd gives umount 90 s
constexpr u64 kAfterUnmountMs = 70'000;  // the driver gives up earlier
constexpr u64 kAfterLazyUnmountMs = 10'000;

std::string stillCommitting(const DriverLink& driver, const DriverAnswer& answer) {
    if (answer.uncommitted.empty()) return fmt::format("its driver (pid {}) has not confirmed its commits", driver.pid());
    return answer.uncommitted;
}

} // namespace

Result<> detachMount(const std::string& point, UnmountOptions how) {
    if (geteuid() != 0) {
        const auto ran =
            host::runProgram({"fusermount3", how.lazy ? "-uz" : "-u", "--", point}, {.to_file = {0, 1}, .captured = 2});
        if (ran && ran->code == 0) return Ok{};
        std::string why = ran ? ran->captured.substr(0, ran->captured.find('\n')) : "";
        if (why.empty()) why = ran ? "fusermount3 has failed" : "fusermount3 is missing; install the package fuse3";
        if (mountLineOf(point).owner != geteuid())
            return Error(Code::Denied, point + " was mounted by another user; only that user and root can unmount it");
        if (why.ends_with(" busy")) return Error(Code::Busy, point + " is in use");
        if (why.contains("/etc/mtab: No such file")) why += "; as root, run `ln -s /proc/self/mounts /etc/mtab`";
        return Error(Code::Io, point + " could not be unmounted: " + why);
    }
    if (umount2(point.c_str(), (how.lazy ? MNT_DETACH : 0) | (how.force ? MNT_FORCE : 0)) != 0) {
        if (errno == EBUSY) return Error(Code::Busy, point + " is in use");
        return Error(Code::Denied, point + " could not be unmounted: " + std::strerror(errno));
    }
    if (mountLineOf(point).type.empty()) removeFromUtab(point);
    return Ok{};
}

Result<Unmounted> unmountCommitted(const std::string& point, UnmountOptions how) {
    auto driver = DriverLink::toMount(point);
    const bool at_once = how.lazy || how.force;
    // A driver that is still mounted keeps trying without a limit, so a failure here loses nothing.
    if (driver && !at_once) {
        const DriverAnswer before = driver->awaitCommits(kBeforeUnmountMs);
        if (before.state == DriverState::kCommits)
            return Error(Code::Unavailable,
                         fmt::format("{} stays mounted, because {}; `skua status` says what is missing. Try again later, or use "
                                     "`umount -l`, after which the driver tries for one more minute",
                                     point, stillCommitting(*driver, before)));
    }
    // A driver that got a signal meanwhile has removed the mount itself.
    if (mountLineOf(point).type == kMountType) { TRY_OK(detachMount(point, how)); }
    if (!driver) return Unmounted::kUnconfirmed;
    // Programs may have closed more files since the first question.
    const DriverAnswer after = driver->awaitCommits(at_once ? kAfterLazyUnmountMs : kAfterUnmountMs);
    if (after.state == DriverState::kCommits)
        return Error(Code::Unavailable,
                     fmt::format("{} is unmounted, but so far {}; the driver keeps trying, and logs the result", point,
                                 stillCommitting(*driver, after)));
    if (after.state == DriverState::kKilled)
        return Error(Code::Io, point + " is unmounted, but its driver was killed, and changes that were not stored yet are lost");
    if (!after.uncommitted.empty()) return Error(Code::Io, point + " is unmounted, but " + after.uncommitted);
    return after.state == DriverState::kEnded ? Unmounted::kEnded : Unmounted::kStillServes;
}

} // namespace skua::client
