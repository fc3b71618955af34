// Notifier: makes the calls that may wait for the kernel, on threads that do not serve. It must outlive the mount's tasks.
#pragma once

#include <map>
#include <memory>
#include "core/async/offload.h"
#include "core/async/sync.h"

namespace skua::fuse {

class Mount;
class Session;

class Notifier {
public:
    Notifier(Mount& mount, const Session& served, Offload& threads) : session(served), mount_(mount), threads_(threads) {}

    // For the notifications of `session`, and for the parts of /proc that may wait for the driver (kernel/callers.h).
    Offload::Job run(std::function<void()> work) { return threads_.run(std::move(work)); }
    // Makes the kernel write and forget the cached pages of a file. The kernel waits for pages that are being read, perhaps from
    // disks that are away. So one file occupies at most one thread: requests that arrive meanwhile share the next call.
    // Io: the kernel has not finished within ten seconds; it still drops the pages later.
    Task<Result<>> dropPages(u64 ino);

    const Session& session;

private:
    Task<> dropWhileAsked(u64 ino);

    Mount& mount_;
    Offload& threads_;
    // The files that have a call running, each with the event of its next call; null if nobody has asked for one.
    std::map<u64, std::shared_ptr<Event>> next_;
};

} // namespace skua::fuse
