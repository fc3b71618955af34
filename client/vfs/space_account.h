// SpaceAccount: whether a file may grow, by the disks, by its quota, and by what fallocate() has reserved for it and for others.
//
// Programs expect EDQUOT and ENOSPC from write(), so this counts the bytes of this mount that are not committed yet. A promise
// covers the holes of a range. It ends where they are written or cut off, when the file is removed, and with the mount.
// A removed file that a program goes on writing counts with all its bytes until it is closed.
#pragma once

#include <map>
#include <set>
#include "client/data/ranges.h"
#include "client/space/space.h"
#include "client/vfs/front.h"

namespace skua::vfs {

class Vfs;

class SpaceAccount {
public:
    SpaceAccount(Vfs& vfs, Event& stop) : vfs_(vfs), stop_(stop) {}

    // For fallocate(), with the node's lock. `zeroed`: the range is about to become a hole.
    Task<Result<>> reserve(NodePtr node, u64 from, u64 to, bool zeroed);
    // Before a write, with the node's lock. If the disks are full, it waits while space is being freed.
    Task<Result<>> spend(const Call& call, NodePtr node, u64 offset, std::span<const u8> bytes);
    // Before a file is made in `dir`. It fails only if the quota allows no further file.
    Task<Result<>> spendInode(InodeId dir);
    void release(const Node& node, u64 from, u64 to = kMaxFileSize);
    void releaseIfRemoved(const Node& node);
    u64 promised(const Node& node) const;
    u64 promisedIn(InodeId quota) const;

private:
    struct Promise {
        NodePtr node;
        InodeId quota;
        client::FullSpan span; // the scheme of the claim
        client::Ranges holes;
    };
    Task<Result<>> room(NodePtr node, u64 size);
    Task<Result<>> admit(NodePtr node, u64 from, u64 to);
    InodeId quotaOf(const Node& node) const;
    Task<Result<>> checkQuota(NodePtr node, u64 more);
    Task<> keepPromises();
    Task<> releaseRemovedByOthers();

    Vfs& vfs_;
    Event& stop_;
    std::map<u64, Promise> promises_; // by the kernel's number
    std::map<InodeId, u64> promisedByQuota_;
    std::map<InodeId, std::set<NodePtr>> dirty_; // by quota; may include nodes that are committed by now
    bool keeping_ = false;
};

// About how many bytes the next commit of the node adds to its quota, if `more` are written and it then has `size` bytes.
u64 growthOf(const Node& node, u64 more = 0, u64 size = 0);

} // namespace skua::vfs
