// Mounts of this machine: what is mounted where, who uses it, and the drivers that we started.
//
// A driver is a process of a LocalCluster, named mount, mount-1 and so on; D/run/NAME.point says where. Mounts of
// clusters that are not local are kept in ~/.local/state/skua.
#pragma once

#include <string>
#include <vector>
#include "client/local/local_cluster.h"
#include "client/mounts/unmount.h"

namespace skua::local {

struct MountPoint {
    std::string name, point;
    std::string transport; // "io_uring" or "dev_fuse", as the driver said
    std::string lost;      // names the files that the driver could not commit
    struct Waiting {
        u64 since = 0;           // Unix time, s
        std::string what, which; // "disks", "disk 2 (blocks-2)"
    };
    std::vector<Waiting> waiting; // who uses it does, for servers that are away
};

// Absolute, links above it resolved; the mount point itself, which may be dead, is not touched.
std::string absolutePoint(const std::string& point);
// The file system's type there; "" if nothing is mounted.
std::string mountedType(const std::string& point);

// Where the mounts of this configuration are kept: its cluster's folder, or the user's.
LocalCluster keeperOf(const std::string& config);
std::vector<MountPoint> mountsOf(const LocalCluster& keeper);

struct MountWish {
    std::string config, point;
    std::vector<std::string> options{}; // lists, as -o takes them
};
// Ok also if it is mounted already. One that was taken away and still commits is waited for; `warn` hears what it or a killed one
// did not commit. The Error says what to do.
Result<> mountNow(MountWish wish, const Tell& warn);
// Waits until the driver has ended, or has committed all closed files if a copy of the mount keeps it running. The errors are
// those of client::unmountCommitted(); Busy names the programs. `config` is as for Config::find().
Result<client::Unmounted> unmountNow(const std::string& config, const std::string& point, bool lazily);
// Of one whose driver has ended: nothing is kept of it. Io as above, also where the driver could not say (it was killed).
Result<> forgetMount(const LocalCluster& keeper, const std::string& name);

} // namespace skua::local
