// DiskOpener: opens the disks that the server was given, each on a thread of its own, and adds them to the Service.
//
// A disk that is slow or hangs does not delay the others. A disk that is not mounted yet, is in use, or is not ours is tried
// again every second. A disk whose index is damaged is left alone until a restart. Service::troubles() names each disk that is
// not open. The tasks are roots of the ring, and live until the process ends.
#pragma once

#include <string>
#include <vector>
#include "blocks/service.h"

namespace skua::blocks {

class DiskOpener {
public:
    DiskOpener(Ring& ring, Service& service, ClusterId cluster, StoreOptions options)
        : ring_(ring), service_(service), cluster_(cluster), options_(options) {}

    // Returns when every disk has been tried once, or after a few seconds. It fails if no disk can be opened. With
    // `waits_for_mounts`, a disk that is not mounted is no such failure.
    Task<Result<>> start(std::vector<std::string> dirs, bool waits_for_mounts);

private:
    struct Attempt {
        std::unique_ptr<Served> disk;
        Error error; // if there is no disk
        bool again = false;
    };
    Task<> keepTrying(std::size_t number, std::string dir);
    Attempt attempt(const std::string& dir) const; // blocks

    Ring& ring_;
    Service& service_;
    const ClusterId cluster_;
    const StoreOptions options_;
    std::size_t tried_ = 0;                   // the first so many disks have had their first attempt
    std::size_t failed_ = 0, notMounted_ = 0; // at their first attempt
    Error failure_;                           // of the last of those
    bool started_ = false;                    // start() has returned
    Event progress_;
};

} // namespace skua::blocks
