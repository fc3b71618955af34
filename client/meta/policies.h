// Policies: the policies of directories, as this client has last heard of them. client/tree/policy.h sets them.
#pragma once

#include "client/map/cluster.h"
#include "client/meta/leases.h"

namespace skua::client {

class Policies {
public:
    Policies(Clock& clock, Cluster& cluster, Leases& leases) : clock_(clock), cluster_(cluster), leases_(leases) {}

    // What the directory's shard stores.
    Task<Result<shard::GetPolicy::Reply>> stored(InodeId dir);
    // What is in force there. It is remembered for 10 s, unless the caller wants it `fresh`.
    Task<Result<Policy>> of(InodeId dir, bool fresh = false);
    // What it was when last heard of, however long ago that is; else the cluster's default. Valid until the next await.
    const Policy& lastOf(InodeId dir) const;
    // Another client has changed the directory, perhaps its policy.
    void doubt(InodeId dir);
    void forgetAll() { known_.clear(); }
    // A directory that this client has just made inherits everything.
    void inherit(InodeId made, InodeId parent);
    // Says how long a content that is overwritten in `dir` is kept. The reservation is one of the file's shard, and tells its
    // level.
    Task<Result<shard::KeptAsIn>> keptAsIn(InodeId dir, std::shared_ptr<Reservation> at_shard);

private:
    static constexpr std::size_t kMostPolicies = 4096;
    struct Remembered {
        Policy policy;
        Monotonic at;
        bool doubted = false;
    };
    Clock& clock_;
    Cluster& cluster_;
    Leases& leases_;
    std::map<u64, Remembered> known_;
};

} // namespace skua::client
