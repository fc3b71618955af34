// NodeLimit: keeps the memory for names and attributes within `-o names_mib`.
//
// The mount must keep a node for every inode that the kernel remembers, and the kernel forgets inodes only when the whole machine
// is short of memory. So near the limit, the mount asks it to forget the oldest ones that nobody uses. At the limit, listings
// bring only names. Kernels before Linux 6.18 cannot be asked, so there each file that a program looks up still adds a node.
#pragma once

#include "fuse/cache/kernel_node.h"

namespace skua::fuse {

class Mount;

class NodeLimit {
public:
    explicit NodeLimit(Mount& mount) : mount_(mount) {}
    // The kernel has been told of a node.
    void grown();
    // Whether a listing may add a node. Listings stop when they have filled half the limit while no program has looked a name up,
    // because they would only push out their own nodes.
    bool admitsListed();
    void lookedUp() { listed_ = 0; }

private:
    Task<> prune();

    Mount& mount_;
    u64 again_ = 0;        // bytes; nodes that were in use stay, so the next round waits until more have come
    u64 listed_ = 0;       // nodes, since the last lookup
    bool mayPrune_ = true; // False: prune() is running, or the kernel cannot do it.
};

} // namespace skua::fuse
