// Directory: where the groups are, for a server: the registry's map, kept fresh, and the way to the registry
// itself, from flags or from the configuration file (read again when nobody answers: ports may have changed), then from the map.
//
// Works on with the map it has while the registry is away. Belongs to the ring's thread.
#pragma once

#include <functional>
#include "core/async/sync.h"
#include "core/cluster/map_client.h"
#include "core/net/group_caller.h"

namespace skua::raft {

class Directory final : public net::GroupDirectory {
public:
    using Addresses = std::function<std::vector<std::string>()>;

    explicit Directory(Addresses registry) : registry_(std::move(registry)) { addresses_ = registry_(); }

    std::vector<net::Address> membersOf(GroupId group) override;
    net::Address addressOf(ServerId server) override;
    void suspect(GroupId group) override;

    const registry::ClusterMap& map() const { return map_; }
    // Only a newer map of the same cluster that still has servers; else it is kept out.
    // `hints` came in the same answer as the map.
    bool install(const registry::ClusterMap& map, const std::vector<registry::DiskHint>& hints = {});
    Event& changed() { return changed_; }
    // Told of every map that is installed. If the disk with the highest id was removed, this map has a row that says so.
    std::function<void(const registry::ClusterMap&)> installed;
    // Told what the disks have reported, with each answer of the registry.
    std::function<void(const std::vector<registry::DiskHint>&)> hinted;

private:
    Addresses registry_;
    std::vector<std::string> addresses_;
    registry::ClusterMap map_;
    Event changed_;
};

// Long-polls the registry for newer maps, and for hints if the directory wants them; ends when `stopping`.
Task<> followMap(Clock& clock, net::GroupCaller& caller, Directory& directory, const bool& stopping);

} // namespace skua::raft
