// What `umount` waits for. Unlike Mount::commitAll(), this leaves open files and leases alone, because the unmount may still
// fail.
#pragma once

#include <memory>
#include <string>
#include "core/async/sync.h"

namespace skua::fuse {

class Mount;

// Sets `done` when every change that has been acknowledged so far is committed or has failed, except the bytes of open files.
Task<> awaitClosedFiles(Mount& mount, std::shared_ptr<Event> done);
// As Mount::uncommitted(), but without the files whose commit can still succeed.
std::string lostSoFar(Mount& mount);

} // namespace skua::fuse
