// Features: which features of core/base/features.h this client may use, by the level that the cluster has reached.
//
// It asks the registry in the background, at most once a second, and only while a caller wants a feature that is not known to be
// there. It belongs to the clock's thread, and its owner awaits stopped() before destroying it.
#pragma once

#include <map>
#include "client/map/cluster.h"
#include "core/async/sync.h"
#include "core/base/features.h"
#include "core/net/group_caller.h"

namespace skua::client {

class Features {
public:
    Features(Clock& clock, Cluster& cluster, net::GroupCaller& caller) : clock_(clock), cluster_(cluster), caller_(caller) {}

    // These never wait. They return false until the answer of the registry has arrived.
    bool has(Feature feature) { return hasLevel(levelFor(feature)); }
    // For a feature of reads, which a shard answers as soon as its server knows them. This is true earlier than has().
    bool serversKnow(Feature feature) { return has(feature) || ready_ >= levelFor(feature); }
    bool hasAll() { return hasLevel(kLevel); }
    // For a request that has another form for old shards. True for two seconds after refused(), unless the registry reports
    // the feature meanwhile.
    bool lacks(Feature feature) const;
    void refused(Feature feature);
    // Asks the registry whether a feature that a shard has refused is about to begin, as it does in a new cluster.
    Task<bool> comesSoon(Feature feature);
    // For a command whose attempt number `look` was refused. True, after a pause: the feature comes soon, so try again.
    Task<bool> pauseFor(Feature feature, int look);
    Task<> stopped() { return tasks_.all(); }

private:
    bool hasLevel(u32 level);
    Task<> askLevel(u32 wanted);
    Task<bool> shardsHaveLevel();

    Clock& clock_;
    Cluster& cluster_;
    net::GroupCaller& caller_;
    u32 level_ = 0, ready_ = 0;
    Monotonic askedAt_;
    std::map<Feature, Monotonic> lacksUntil_;
    TaskGroup tasks_;
};

} // namespace skua::client
