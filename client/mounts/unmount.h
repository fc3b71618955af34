// Unmounting, for umount.fuse.skua and `skua umount`. Blocking calls. A `point` is an absolute path without symbolic links.
#pragma once

#include <string>
#include "core/base/result.h"

namespace skua::client {

struct UnmountOptions {
    bool lazy = false;  // umount -l: files that are open keep working
    bool force = false; // umount -f: the kernel ends the connection, so calls on open files fail
};

// Removes the mount and waits for nothing. Busy: programs use it.
Result<> detachMount(const std::string& point, UnmountOptions how);

enum class Unmounted {
    kEnded,       // everything is committed, and the driver has ended
    kStillServes, // the closed files are committed; the driver still serves open files, or a copy of the mount
    kUnconfirmed, // the driver could not be asked (driver_link.h)
};

// Waits until the closed files are committed, and then unmounts. With `lazy` or `force`, it unmounts first and waits only
// briefly. Busy: programs use the mount. Unavailable: the driver is still trying to commit; the message says whether the mount is
// still there. Io: the mount is gone, and the message names the files that are lost.
Result<Unmounted> unmountCommitted(const std::string& point, UnmountOptions how);

} // namespace skua::client
