// How far repair is, and which disks nothing refers to any more: for status, drain and remove.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>
#include "client/admin/calls.h"

namespace skua::admin {

inline constexpr u64 kRoomForRepair = 2 * u64{kMaxBlock}; // a disk with less asks for none (blocks/work/repair.cc)

struct RepairReport {
    u64 spans = 0, blocked = 0, unreadable = 0, under_way = 0; // as in shard::GetRepairs
    u64 spans_per_hour = 0, bytes_per_s = 0;
    struct {
        u64 under_way = 0, blocks_per_hour = 0, bytes_per_s = 0;
    } moves{};                // rebalancing
    bool complete = true;     // all shards have answered, and have looked at everything
    bool known = true;        // all shards have answered
    std::set<u32> referred{}; // of the disks that were asked about: a span has a block there
    u64 secondsLeft() const;  // 0: that cannot be said yet
    std::string text() const; // lines for `skua status`; empty: nothing is repaired
    // A line, if repair stands still while these disks have less than kRoomForRepair; else empty.
    std::string textOfRoom(const std::vector<u32>& disks) const;
    nlohmann::json json() const;
};
Task<RepairReport> askRepairs(Client& client, std::vector<BlockServiceId> disks);

// Takes out of the map what nobody misses: dead disks that no span has a block on, and servers of blocks that are away and have
// no other disks. The ids of these disks.
std::set<u32> forgetLost(registry::ClusterMap& map, const RepairReport& repairs, client::Cluster& cluster);
// Disks that are dead, or being drained.
std::vector<BlockServiceId> disksToEmpty(const registry::ClusterMap& map);

} // namespace skua::admin
