// Feeds: what has changed since a caller last asked (GetChanges), so that an answer does not grow with the cluster. Pure.
//
// MapFeed compares each map that it is given with the one before, and keeps the differences until they are together as large as
// the map. Every member of the registry has one. HintFeed does the same for hints, which only the leader has.
#pragma once

#include <deque>
#include "core/cluster/registry_messages.h"

namespace skua::registry {

class MapFeed {
public:
    const ClusterMap& map() const { return map_; }
    void update(ClusterMap map);
    // Fills in `map`, or `changes` and `sum`. The map must be newer than `since`.
    void answer(MapVersion since, GetChanges::Reply& reply) const;

private:
    struct Step {
        MapVersion from;
        MapChange change;
    };
    ClusterMap map_;
    u64 sum_ = 0;
    std::deque<Step> steps_;
    std::size_t bytes_ = 0; // of the steps
};

class HintFeed {
public:
    // With more disks, a change of free space counts only when it adds up to a 256th of that space. Otherwise every client
    // that writes would hear of every disk every few seconds.
    static constexpr std::size_t kExactUpTo = 1000;

    explicit HintFeed(u64 leader = 0) : mark_{leader | 1, 0} {}
    // Looking at all disks takes time, so a large cluster does it less often: every 0.9 s with 30,000 disks.
    bool due(MapVersion version, Age now) const;
    // Both are in the order of their ids.
    void update(MapVersion version, Age now, std::vector<DiskHint> disks, std::vector<ServerHint> servers);
    void answer(HintMark known, bool servers, GetChanges::Reply& reply) const;

private:
    HintMark mark_;
    MapVersion version_;
    Age at_;
    std::vector<DiskHint> disks_, noted_; // as they are; as they were at their last change that counted
    std::vector<u64> changed_;            // the number of the mark at that change
    std::vector<ServerHint> servers_;
    u64 serversChanged_ = 0;
    u64 allFrom_ = 0; // a caller with an earlier number gets all disks
};

} // namespace skua::registry
