// Cluster: what this process knows of the cluster, and how it reaches the registry and the shards. All workers share one.
//
// It holds the newest map, which only the heartbeat replaces. The map has no shards until the first one arrives. While the
// registry is away, the last map stays in use. A call is repeated for 3 seconds to the registry and for 10 to a shard. Its
// answer is not remembered, so every request must be idempotent. Everything runs on the ring's thread.
#pragma once

#include "blocks/messages.h"
#include "core/async/sync.h"
#include "core/cluster/map_client.h"

namespace skua::blocks {

class Cluster final : net::GroupDirectory {
public:
    // The file `config` is read again when none of the addresses in `registry` answers. It may be empty.
    Cluster(Clock& clock, net::Transport& transport, const std::vector<std::string>& registry, std::string config);
    net::GroupCaller& registry() { return registry_; }
    net::GroupCaller& shards() { return shards_; }
    // The reference stays valid, but the content may change during any co_await.
    const registry::ClusterMap& map() const { return map_; }
    // Where the span's blocks are, in their order. Bad ones come last: parts of them may be right, and sums tell which.
    std::vector<RebuildSource> sourcesOf(const SpanRecord& span) const;
    void setMap(registry::ClusterMap map) { map_ = std::move(map); }
    // None: the registry has no newer one, or does not answer.
    Task<std::optional<registry::ClusterMap>> newerMap();
    // Brings hints() up to date. False: the registry does not answer.
    Task<bool> askHints();
    const std::vector<registry::DiskHint>& hints() const { return maps_.disks(); }

    // The shards that have work, by the last heartbeats. Null: the registry has not said so lately, and any shard may have some.
    const registry::Work* work() const;
    void setWork(std::optional<registry::Work> work);
    Event& workHeard() { return workHeard_; }

private:
    std::vector<net::Address> membersOf(GroupId group) override;
    net::Address addressOf(ServerId server) override;
    void suspect(GroupId group) override;

    Clock& clock_;
    const std::string config_;
    net::GroupCaller registry_, shards_;
    std::vector<std::string> addresses_; // of the registry
    registry::MapClient maps_{clock_};
    registry::ClusterMap map_;
    std::optional<registry::Work> work_;
    Monotonic workUntil_;
    Event workHeard_;
};

} // namespace skua::blocks
