// Disks: what the registry's map says of them; empty until the first map is there. No row may depend on it, since replicas have
// different maps. All shards of a process share one. Only the main loop changes it, and never while other loops read it.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>
#include "core/cluster/registry_messages.h"

namespace skua::shard {

// What a disk's blocks are worth.
enum class Standing : u8 {
    kThere = 0,   // the disk is up or read-only, or was silent for a short time only
    kLeaving = 1, // it is being drained: its blocks can be read, and shall be elsewhere
    kLost = 2,    // dead or removed
};

// How much of the disks' space can still be written.
enum class Pressure : u8 {
    kNone,
    kShort,     // less than 25 %
    kVeryShort, // less than 5 %
    kFull,      // less than 1 % or two spans, and from then on until 10 % are free again
};

class Disks {
public:
    void install(const registry::ClusterMap& map);
    // Counts the installed maps in which a disk appeared, went, or had another state or failure domain. 0: no map yet.
    u64 changes() const { return changes_; }
    // Of the disk now; as `told` where it is not known, or known from an older map than `told` is from.
    Incarnation current(BlockServiceId disk, Incarnation told) const {
        const auto known = disks_.find(disk.value);
        return known == disks_.end() || known->second.incarnation < told ? told : known->second.incarnation;
    }
    Standing standing(BlockServiceId disk) const;
    // The first of these from `disk` on: 0, and the disks that are not Standing::kThere.
    std::optional<BlockServiceId> nextAway(BlockServiceId disk) const;
    std::size_t awayRuns() const { return away_.size(); }
    registry::DiskState state(BlockServiceId disk) const; // removed, if the map does not name it
    bool takesBlocks(BlockServiceId disk) const { return state(disk) == registry::DiskState::kUp; }
    // Failure domains are numbered anew with each map. 0: the disk is not known.
    u32 domain(BlockServiceId disk) const;
    // The disks that take blocks: a list for each failure domain that has any.
    const std::vector<std::vector<BlockServiceId>>& takers() const { return takers_; }
    // Whether a failure domain has several disks that are not lost.
    bool shareDomains() const { return shareDomains_; }
    // The disks that have joined others in a failure domain since changes() had this value: they have moved, or come back from
    // the dead. In the first map, those that have ever moved to another server count.
    std::vector<BlockServiceId> joinedSince(u64 changes) const;
    // Null: the disk is not known.
    const std::string* classOf(BlockServiceId disk) const;
    // Disks of this class that have lately reported room for repairs, one in each failure domain.
    std::span<const BlockServiceId> withRoom(const std::string& disk_class) const;
    const Policy& policy() const { return policy_; } // the map's; its scheme follows the root directory's (root_scheme.h)

    // Every few seconds: what the disks of the installed map have reported.
    void hear(const std::vector<registry::DiskHint>& hints);
    Pressure pressure() const { return pressure_; }
    bool exhausted() const { return exhausted_; } // less than 1 % or two spans are free now
    u64 capacity() const { return capacity_; }    // bytes of files
    u64 reports() const { return reports_; }      // how often hear() was called
    // Of this server's own disk.
    void setMetadataTight(bool tight) { tight_ = tight; }
    bool metadataIsTight() const { return tight_; }

private:
    void findRoom(const std::vector<registry::DiskHint>& hints);

    struct Disk {
        Incarnation incarnation;
        registry::DiskState state{};
        u32 domain = 0;
        std::string disk_class;
        friend bool operator==(const Disk&, const Disk&) = default;
    };
    void noteJoined(const registry::ClusterMap& map, const std::unordered_map<u32, Disk>& before);

    std::unordered_map<u32, Disk> disks_; // never iterated
    std::map<u32, u32> away_{{0, 0}};     // runs of nextAway(): the last id, and the first
    std::vector<std::vector<BlockServiceId>> takers_;
    std::map<BlockServiceId, u64> joined_;                        // with which of the changes
    std::map<std::string, std::vector<BlockServiceId>> withRoom_; // by class
    BlockServiceId last_;                                         // the highest that a map had
    u64 changes_ = 0, capacity_ = 0, reports_ = 0;
    Policy policy_;
    Pressure pressure_{};
    bool tight_ = false, exhausted_ = false, shareDomains_ = false;
};

} // namespace skua::shard
