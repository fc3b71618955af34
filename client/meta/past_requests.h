// PastRequests: lists, restores and purges single past versions. client/tree/past.h and undelete.h do that for paths and trees.
#pragma once

#include "client/meta/inode_requests.h"
#include "client/meta/policies.h"

namespace skua::client {

// One thing that a name was, or that a file contained.
struct Version {
    enum class Kind : u8 { kEntry, kContent } kind{};
    std::string name;
    InodeId inode; // of the entry, or the file that has the content
    Wall until, purge, mtime;
    u64 size = 0;
    bool directory = false;
};

class PastRequests {
public:
    PastRequests(Leases& leases, Reservations& reservations, Policies& policies, InodeRequests& inodes)
        : leases_(leases), reservations_(reservations), policies_(policies), inodes_(inodes) {}

    // What the name was and what the file contained, newest first.
    Task<Result<std::vector<Version>>> versions(InodeId dir, std::string name);
    Task<Result<std::vector<shard::PastEntry>>> list(InodeId dir);
    // A page of a directory's past, with the endings if its shard keeps them.
    Task<Result<shard::ListPast::Reply>> page(shard::ListPast& request);
    Task<Result<std::vector<shard::PastContent>>> contentsOf(InodeId file);
    // A removed name names its inode again; directories through the coordinator.
    Task<Result<InodeId>> undelete(InodeId dir, std::string name, Wall until, InodeId inode, InodeId to_dir, std::string to_name);
    Task<Result<Attributes>> restoreContent(InodeId inode, Wall until, InodeId dir);
    Task<Result<>> purgeEntry(InodeId dir, std::string name, Wall until);
    Task<Result<>> purgeContent(InodeId inode, Wall until);

private:
    Leases& leases_;
    Reservations& reservations_;
    Policies& policies_;
    InodeRequests& inodes_;
};

} // namespace skua::client
