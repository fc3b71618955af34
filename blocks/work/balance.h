// Balance: from which disks an emptier one takes blocks, by how full all are. Pure.
//
//   share in use   a disk begins when another one of its class is clearly fuller, and goes on until that gap is halved.
//
// So a block never moves back: the disk that it came from would have to become clearly emptier than the one that has it.
#pragma once

#include <vector>
#include "core/base/types.h"
#include "shard/messages.h"

namespace skua::blocks {

struct Fill {
    BlockServiceId disk;
    u64 used = 0, capacity = 0; // bytes
    std::string disk_class{};
    double share() const { return capacity ? static_cast<double>(used) / static_cast<double>(capacity) : 1; }
};

struct Wanted {
    std::vector<shard::MoveSource> from; // the fullest first; empty: the disk is full enough
    u64 bytes = 0;                       // to take before looking again: others take from the same disks
};
// The fullest disks of each class: wantedBy() gives the same for these as for all.
std::vector<Fill> fullestOf(const std::vector<Fill>& all);
// `filling`: the disk has begun, and goes on.
Wanted wantedBy(const Fill& disk, const std::vector<Fill>& others, bool filling);

} // namespace skua::blocks
