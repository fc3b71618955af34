// KernelNode: a node, with what the kernel remembers of it. All nodes of a mount have this type.
#pragma once

#include "client/vfs/front.h"

namespace skua::fuse {

using vfs::Name, vfs::Node, vfs::NodePtr, vfs::Nodes;

struct PageWork;

struct KernelNode : Node {
    u32 editors = 0;                  // open for reading and writing, so that pages may be mapped and written back
    std::shared_ptr<Event> following; // set when Caches::follow() has ended; null: it does not run
    bool followAgain = false;
    u64 cachedUntil = 0;  // the kernel may use its attributes without asking
    bool resized = false; // the kernel may not have taken in the new size yet (caches.cc)
    u64 sizeToldAt = 0;
    u64 confirmedAt = 0;        // of a directory: when the servers last said that it has its name (directory_checks.h)
    std::optional<Wall> aclsOf; // the kernel may have kept the ACLs of this ctime; none: it has never asked for any
    bool openToAll = false;     // of an entrance to a snapshot: everybody could reach it (snapshot_access.h)
    ContentId cachedContent;    // what the kernel's pages show
    Generation cachedGeneration;
    std::weak_ptr<PageWork> pageWork; // sizes.h

    bool shows(const Attributes& now) const { return cachedContent == now.content && cachedGeneration == now.generation; }
    void show(const Attributes& now) {
        cachedContent = now.content;
        cachedGeneration = now.generation;
    }
    void resize() {
        resized = true;
        sizeToldAt = 0;
    }
};

inline KernelNode& kernel(Node& node) { return static_cast<KernelNode&>(node); }
inline const KernelNode& kernel(const Node& node) { return static_cast<const KernelNode&>(node); }
inline KernelNode& kernel(const NodePtr& node) { return kernel(*node); }

} // namespace skua::fuse
