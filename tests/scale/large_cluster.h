// The cluster that `make scale` simulates, and the parts of the simulation. docs/reference/benchmarks.md explains the models.
#pragma once

#include <nlohmann/json.hpp>
#include "core/cluster/registry_messages.h"
#include "core/data/placement.h"

namespace skua::scale {

inline constexpr u64 kTerabyte = 1'000'000'000'000, kDiskBytes = 20 * kTerabyte;

struct Size {
    u32 machines = 300, disks_each = 100, shards = 1024, shard_servers = 30;
    u32 idle_clients = 100'000, writing_clients = 1000;
    bool follower_away = false; // of the registry; its clients wait at the leader
    u32 disks() const { return machines * disks_each; }
    ServerId serverOf(BlockServiceId disk) const { return {kFirstBlockServer + (disk.value - 1) / disks_each}; }
    static constexpr u32 kRegistries = 3, kCoordinator = 4, kFirstShardServer = 10, kFirstBlockServer = 1000;
};

// Without the registry's own servers and group.
registry::ClusterMap mapOf(const Size& size);
std::vector<Candidate> candidatesOf(const registry::ClusterMap& map);
double threadSeconds(); // of processor time

nlohmann::json simulateControl(const Size& size);
// `lost` disks of one machine die, each full of blocks.
nlohmann::json simulateRepair(const Size& size, u8 data, u8 parity, u32 lost);
nlohmann::json simulateFill(Size size);
nlohmann::json measurePlacement(const Size& size);

} // namespace skua::scale
