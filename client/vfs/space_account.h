// SpaceAccount: whether a file may grow, by the disks, by its quota, and by what fallocate() has reserved for it and for others.
// It is the only part of the file system that handles full disks; client/space/README.md follows a write from here.
//
// Programs expect EDQUOT and ENOSPC from write(), so this counts the bytes of this client that are not committed yet. A promise
// covers the holes of a range. It ends where they are written or cut off, when the file is removed, and with the Vfs.
// A removed file that a program goes on writing counts with all its bytes until it is closed.
#pragma once

#include <sys/statvfs.h>
#include <map>
#include <set>
#include "client/data/ranges.h"
#include "client/space/shared_question.h"
#include "client/space/space.h"
#include "client/vfs/front.h"

namespace skua::vfs {

class Vfs;

class SpaceAccount {
public:
    SpaceAccount(Vfs& vfs, Event& stop);
    ~SpaceAccount();
    // Releases all promises, and ends all waits for space.
    void close();

    // For fallocate(), with the node's lock. `zeroed`: the range is about to become a hole.
    Task<Result<>> reserve(NodePtr node, u64 from, u64 to, bool zeroed);
    // Before a write, with the node's lock. If the disks are full, it waits while space is being freed.
    Task<Result<>> spend(const Call& call, NodePtr node, u64 offset, std::span<const u8> bytes);
    // Before a file is made in `dir`. It fails only if the quota allows no further file.
    Task<Result<>> spendInode(InodeId dir);
    void release(const Node& node, u64 from, u64 to = kMaxFileSize);
    void releaseIfRemoved(const Node& node);
    u64 promised(const Node& node) const;

    // What df shows for a directory, after the redundancy of its scheme. With a quota, the file system is as large as the quota.
    // While servers are away, both calls return within a second, and the last known sizes are used.
    Task<Result<struct statvfs>> statfs(InodeId dir);
    Task<Result<>> learn();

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
    Task<> releaseRemovedByOthers();
    u64 promisedIn(InodeId quota) const;
    Task<Result<>> askServers();
    Task<Result<>> askQuota(InodeId dir);

    Vfs& vfs_;
    Event& stop_;
    std::map<u64, Promise> promises_; // by Node::ino
    std::map<InodeId, u64> promisedByQuota_;
    std::map<InodeId, std::set<NodePtr>> dirty_; // by quota; may include nodes that are committed by now
    bool looking_ = false;                       // for files with a promise that other clients have removed
    client::SharedQuestion spaceAsked_;
    std::map<InodeId, client::SharedQuestion> quotaAsked_; // by directory
    std::optional<u64> inodes_;                            // of the cluster, as last heard
};

// About how many bytes the next commit of the node adds to its quota, if `more` are written and it then has `size` bytes.
u64 growthOf(const Node& node, u64 more = 0, u64 size = 0);

} // namespace skua::vfs
