// Control: tells `umount` when the closed files are committed, and which are lost. client/mounts/driver_link.h describes the
// protocol.
//
// Only root and the driver's own user get answers, because these name files. If the socket cannot be made, the mount works
// without it, and the log says so.
#pragma once

#include <set>
#include <string>
#include "core/async/ring.h"
#include "core/async/sync.h"

namespace skua::fuse {

class Mount;
class Session;

class Control {
public:
    Control(Ring& ring, Mount& mount, const Session& session);
    Control(const Control&) = delete;

    // Returns after end().
    Task<> serve();
    // The kernel has hung up, and may give the device number in the socket's name to another mount.
    void stopListening();
    // Sends the last answer on all connections.
    void end(const std::string& uncommitted);

private:
    void acceptAll();
    Task<> answer(int fd);

    Ring& ring_;
    Mount& mount_;
    const Session& session_;
    int listener_ = -1;
    std::set<int> connections_;
    TaskGroup answering_;
    Event ended_;
};

} // namespace skua::fuse
