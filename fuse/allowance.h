// Allowance: whether a file may grow, by its quota and by what fallocate() has promised to it and to other files.
//
// Programs expect EDQUOT and ENOSPC from write(), so this counts the bytes of this mount that are not committed yet. A promise
// covers the holes of a range. It ends where they are written or cut off, when the file is removed, and with the mount.
// A removed file that a program goes on writing counts with all its bytes until it is closed.
#pragma once

#include <map>
#include <set>
#include "client/data/ranges.h"
#include "client/space/space.h"
#include "fuse/nodes.h"

namespace skua::fuse {

class Mount;

class Allowance {
public:
    Allowance(Mount& mount, Event& stop) : mount_(mount), stop_(stop) {}

    // With the node's lock: before bytes are written to [from, to), and for fallocate().
    Task<Result<>> admit(NodePtr node, u64 from, u64 to);
    Task<Result<>> promise(NodePtr node, u64 from, u64 to, bool zeroed);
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
    InodeId quotaOf(const Node& node) const;
    Task<Result<>> checkQuota(NodePtr node, u64 more);
    Task<> keepPromises();
    Task<> releaseRemovedByOthers();

    Mount& mount_;
    Event& stop_;
    std::map<u64, Promise> promises_; // by the kernel's number
    std::map<InodeId, u64> promisedByQuota_;
    std::map<InodeId, std::set<NodePtr>> dirty_; // by quota; may include nodes that are committed by now
    bool keeping_ = false;
};

// About how many bytes the next commit of the node adds to its quota, if `more` are written and it then has `size` bytes.
u64 growthOf(const Node& node, u64 more = 0, u64 size = 0);

} // namespace skua::fuse
