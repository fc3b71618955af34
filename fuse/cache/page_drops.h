// PageDrops: makes the kernel write and forget the cached pages of files.
//
// The kernel waits for pages that are being read, perhaps from disks that are away, so the call runs on another thread. One file
// occupies at most one thread: requests that arrive meanwhile share the next call.
#pragma once

#include <map>
#include <memory>
#include "core/async/offload.h"
#include "core/async/sync.h"

namespace skua::fuse {

class Mount;
class Session;

class PageDrops {
public:
    explicit PageDrops(Offload& threads) : threads_(threads) {}
    // Io: the kernel has not finished within ten seconds; it still drops the pages later. The caller may not end this object
    // before the mount's tasks have ended.
    Task<Result<>> drop(Mount& mount, const Session& session, u64 ino);

private:
    Task<> run(const Session& session, u64 ino);

    Offload& threads_;
    // The files that have a call running, each with the event of its next call; null if nobody has asked for one.
    std::map<u64, std::shared_ptr<Event>> next_;
};

} // namespace skua::fuse
