// Cluster: what this process knows about who serves what: the registry's map, kept fresh by a task.
//
//   Cluster cluster(clock, transport, {"127.0.0.1:4711"}, random);
//   cluster.start();  CO_TRY_OK(co_await cluster.waitForMap(30 * kSecond));
//
// Versions only grow: an older map is never installed over a newer one. While the registry is away the old
// map goes on serving. Hints (up, free) are refreshed every 5 s, but only while somebody asks for services. So an idle client
// only waits for changes of the map, at any member of the registry.
// Before it dies: stop(), and co_await stopped(); calls under way end by their limits or when the
// transport is closed in between.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>
#include "core/async/clock.h"
#include "core/async/sync.h"
#include "core/cluster/map_client.h"
#include "core/net/group_caller.h"
#include "core/net/transport.h"

namespace skua::client {

// One disk, as far as placing and reading blocks needs to know.
struct Service {
    BlockServiceId id;
    ServerId server;
    net::Address address; // empty: its server is not registered
    std::string domain, disk_class;
    Incarnation incarnation;
    registry::DiskState state{};
    bool up = true; // the registry heard of it lately; true where there is no hint
    u64 capacity = 0, free = 0, used = 0;
    bool lost() const { return state == registry::DiskState::kDead || state == registry::DiskState::kRemoved; }
};

class Cluster final : public net::GroupDirectory {
public:
    Cluster(Clock& clock, net::Transport& transport, std::vector<std::string> registry, Random random);

    void start();
    void stop();      // ends the tasks soon
    Task<> stopped(); // when they have ended
    // Unavailable: no map within the limit; the detail names the addresses that were tried.
    Task<Result<>> waitForMap(u64 limit_ns);
    // Asks for map and hints now.
    Task<Result<>> refresh();
    // Asks how full the shards are. Like refresh(), it waits only a few seconds for the registry.
    Task<Result<registry::GetShards::Reply>> askShards() { return caller_.query(kRegistryGroup, registry::GetShards()); }

    // The configuration names these addresses now: after a restart the registry may have another port.
    void setRegistry(const std::vector<std::string>& addresses);
    const std::vector<net::Address>& registry() const { return registry_; }
    // Called whenever the registry does not answer; may call setRegistry(), now or later.
    std::function<void()> registryAway;

    bool known() const { return map_.version.epoch != 0 || map_.version.number != 0; }
    const registry::ClusterMap& map() const { return map_; }
    u16 shards() const { return map_.shards; }
    const Policy& defaultPolicy() const { return map_.policy; }

    // Null: not in the map (suspectMap() was called). Valid until the next await.
    const Service* service(BlockServiceId id);
    // The map has had this disk or a later one, and does not have it now. Disks get their ids in order.
    bool wasRemoved(BlockServiceId id) const { return id <= lastDisk_ && !services_.contains(id.value); }
    // All disks, by id.
    const std::map<u32, Service>& services();
    const std::map<u32, registry::ServerHint>& serverHints() const { return serverHints_; }
    Monotonic hintsHeard() const { return asked_; }
    // Changes whenever map or hints do.
    u64 edition() const { return edition_; }
    // Something contradicts the map: look for a newer one soon.
    void suspectMap();

    std::vector<net::Address> membersOf(GroupId group) override;
    net::Address addressOf(ServerId server) override;
    void suspect(GroupId group) override;

private:
    Task<> follow(); // long polls for newer maps
    Task<> hint();   // hints, while they are used
    Task<Result<>> ask(registry::MapClient::Wish wish);
    void install(registry::MapClient::News news);
    void noteUse();
    bool inUse() const;

    // The registry's members in an order of this client's own, so that waiting clients spread over them.
    struct AnyMember final : net::GroupDirectory {
        AnyMember(Cluster& of, u64 first) : cluster(of), first(first) {}
        std::vector<net::Address> membersOf(GroupId group) override;
        net::Address addressOf(ServerId server) override { return cluster.addressOf(server); }
        void suspect(GroupId group) override { cluster.suspect(group); }
        Cluster& cluster;
        const u64 first;
    };

    Clock& clock_;
    std::vector<net::Address> registry_;
    AnyMember anyMember_;
    net::GroupCaller caller_, poller_;
    registry::MapClient maps_{clock_};
    registry::ClusterMap map_;
    std::map<u32, std::vector<net::Address>> groups_;
    std::map<u32, Service> services_;
    std::map<u32, registry::ServerHint> serverHints_;
    BlockServiceId lastDisk_; // the highest that a map had
    u64 edition_ = 0;
    bool started_ = false;
    bool moved_ = false;     // registry_ is newer than the map
    Monotonic used_, asked_; // services() last called; hints last heard
    Event arrived_, wake_, stop_;
    TaskGroup tasks_;
};

} // namespace skua::client
