// Metadata: the parts through which a client talks to shards and to the coordinator. Each part uses only those declared before
// it.
//
// Every request takes effect exactly once (core/net/group_caller.h). Errors are those of the server, or Unavailable or
// OutcomeUnknown after the caller's limits. These parts know inodes and names; client/vfs/paths knows paths.
#pragma once

#include "cdc/messages.h"
#include "client/meta/directory_pages.h"
#include "client/meta/name_requests.h"
#include "client/meta/past_requests.h"

namespace skua::client {

class Metadata {
    Clock& clock_;

public:
    Metadata(Clock& clock, net::Transport& transport, Cluster& cluster, ClientId client, Random random, net::CallerLimits limits);

    // Of this client's key; null: it has none. They are set before the first request about files.
    const net::LimitsPtr& limits() const { return leases.limits(); }
    void setLimits(net::LimitsPtr limits);
    // The directory that this client calls "/".
    InodeId root() const { return leases.root(); }
    Task<Result<shard::Usage::Reply>> usage(); // of all shards together

    // Sends the coordinator a request that needs a feature. It waits up to 20 s if the cluster is about to reach that level.
    template <class R>
    Task<Result<typename R::Reply>> coordinate(Feature needed, R request);

    // Ends all work in the background. The owner then awaits stopped().
    void stop();
    Task<> stopped();

    Cluster& cluster;
    net::GroupCaller caller;
    Reservations reservations{clock_, caller};
    Watches watches; // It passes the recalls that it hears of to `leases`.
    Snapshots snapshots{clock_, caller};
    Leases leases{clock_, caller, watches, reservations, snapshots};
    FileLocks locks{clock_, caller};
    Spread spread{clock_, cluster, caller};
    Features features{clock_, cluster, caller};
    Quotas quotas{clock_, caller};
    Policies policies{clock_, cluster, leases};
    InodeRequests inodes{leases, watches, snapshots, features};
    ContentRequests contents{leases, reservations, locks, policies};
    PastRequests past{leases, reservations, policies, inodes};
    NameRequests names;
};

template <class R>
Task<Result<typename R::Reply>> Metadata::coordinate(Feature needed, R request) {
    for (int look = 1;; look++) {
        auto reply = co_await leases.mutate(kCoordinatorGroup, request);
        if (reply.code() != Code::NotSupported) co_return reply;
        const bool again = co_await features.pauseFor(needed, look);
        if (!again) co_return reply;
    }
}

} // namespace skua::client
