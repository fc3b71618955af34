#include "shard/repair/disks.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include "core/data/geometry.h"
#include "core/data/placement.h"

namespace skua::shard {

void Disks::install(const registry::ClusterMap& map) {
    std::map<std::string, u32> domains;
    std::unordered_map<u32, u32> of_server;
    for (const registry::ServerRow& server : map.servers)
        of_server[server.id.value] = domains.emplace(server.domain, domains.size() + 1).first->second;
    std::unordered_map<u32, Disk> now;
    std::unordered_map<u32, std::size_t> list_of; // by domain: its place in takers_
    takers_.clear();
    for (const registry::DiskRow& row : map.disks) {
        const Disk disk{row.incarnation, row.state, of_server[row.server.value], row.disk_class};
        now[row.id.value] = disk;
        last_ = std::max(last_, row.id);
        if (row.state != registry::DiskState::kUp) continue;
        const auto [list, first] = list_of.emplace(disk.domain, takers_.size());
        if (first) takers_.emplace_back();
        takers_[list->second].push_back(row.id);
    }
    if (changes_ == 0 || now != disks_) {
        changes_++;
        noteJoined(map, std::exchange(disks_, std::move(now)));
    }
    policy_ = map.policy;
    std::vector<u32> there;
    for (const registry::DiskRow& row : map.disks)
        if (standing(row.id) == Standing::kThere) there.push_back(row.id.value);
    std::ranges::sort(there);
    away_.clear();
    u32 first = 0;
    for (const u32 id : there) {
        if (first < id) away_[id - 1] = first;
        first = id + 1;
    }
    if (first <= last_.value) away_[last_.value] = first;
}

// Of the disks of a domain, the largest group that was together before has stayed, and the others have joined it. So a domain
// that only gets another name costs nothing.
void Disks::noteJoined(const registry::ClusterMap& map, const std::unordered_map<u32, Disk>& before) {
    struct Members {
        std::size_t count = 0;
        std::map<u32, std::vector<BlockServiceId>> from; // by their domain before; 0: they were lost, or it is not known
    };
    std::map<u32, Members> domains;
    for (const registry::DiskRow& row : map.disks) {
        if (standing(row.id) == Standing::kLost) continue;
        Members& members = domains[domain(row.id)];
        members.count++;
        if (const auto old = before.find(row.id.value); old != before.end())
            members.from[old->second.state == registry::DiskState::kDead ? 0 : old->second.domain].push_back(row.id);
        else if (row.incarnation > Incarnation{1}) members.from[0].push_back(row.id);
    }
    shareDomains_ = false;
    for (const auto& [_, members] : domains) {
        if (members.count < 2) continue;
        shareDomains_ = true;
        const auto size = [](const auto& group) { return group.first == 0 ? 0 : group.second.size(); };
        const auto stayed = std::ranges::max_element(members.from, {}, size);
        for (const auto& [origin, group] : members.from)
            if (origin == 0 || origin != stayed->first)
                for (const BlockServiceId disk : group) joined_[disk] = changes_;
    }
}

std::vector<BlockServiceId> Disks::joinedSince(u64 changes) const {
    std::vector<BlockServiceId> found;
    for (const auto& [disk, change] : joined_)
        if (change > changes) found.push_back(disk);
    return found;
}

void Disks::findRoom(const std::vector<registry::DiskHint>& hints) {
    constexpr u64 kRoom = 4 * u64{kMaxBlock}; // twice what a disk needs to ask for repairs (blocks/work/repair.cc)
    std::set<std::pair<std::string_view, u32>> found;
    withRoom_.clear();
    for (const registry::DiskHint& hint : hints) {
        if (!takesBlocks(hint.id) || !hint.up || hint.free < kRoom) continue;
        const std::string& disk_class = *classOf(hint.id);
        if (found.emplace(disk_class, domain(hint.id)).second) withRoom_[disk_class].push_back(hint.id);
    }
}

// Pressure ends retention, so only disks that say they are full may cause it. Silent and draining ones must not,
// nor those that have stopped taking blocks after errors. These report no free space at all.
void Disks::hear(const std::vector<registry::DiskHint>& hints) {
    reports_++;
    findRoom(hints);
    std::vector<u64> free, size; // by failure domain
    std::size_t heard = 0, expected = 0;
    for (const registry::DiskHint& hint : hints) {
        // The map lists a replaced disk as dead. Reclaim keeps past versions while a span has a block on a dead disk.
        expected += state(hint.id) != registry::DiskState::kRemoved && state(hint.id) != registry::DiskState::kDead;
        if (!takesBlocks(hint.id) || !hint.up || hint.free == 0) continue;
        heard++;
        free.resize(std::max<std::size_t>(free.size(), domain(hint.id) + 1));
        size.resize(free.size());
        free[domain(hint.id)] += hint.free;
        size[domain(hint.id)] += hint.free + hint.used;
    }
    const u32 span = geometry::maxSpan(policy_);
    const Geometry g = geometry::choose(policy_, span);
    const u32 least = std::min<u32>(g.blocks(), g.data + 1u);
    const u64 room = roomPerBlock(free, g.blocks(), least) * g.data;
    capacity_ = roomPerBlock(size, g.blocks(), least) * g.data;
    exhausted_ = room < std::max<u64>(capacity_ / 100, 2 * u64{span});
    const bool full = exhausted_ || (pressure_ == Pressure::kFull && room < capacity_ / 10);
    if (room >= capacity_ / 4) pressure_ = Pressure::kNone;
    else if (heard == expected && full) pressure_ = Pressure::kFull;
    else if (heard == expected && room < capacity_ / 20) pressure_ = Pressure::kVeryShort;
    else pressure_ = Pressure::kShort;
}

registry::DiskState Disks::state(BlockServiceId disk) const {
    const auto known = disks_.find(disk.value);
    return known == disks_.end() ? registry::DiskState::kRemoved : known->second.state;
}

Standing Disks::standing(BlockServiceId disk) const {
    // Ids are given in order: one above all that we know is a new disk, and our map is old.
    if (disk > last_) return Standing::kThere;
    switch (state(disk)) {
        case registry::DiskState::kDraining: return Standing::kLeaving;
        case registry::DiskState::kDead:
        case registry::DiskState::kRemoved: return Standing::kLost;
        default: return Standing::kThere;
    }
}

std::optional<BlockServiceId> Disks::nextAway(BlockServiceId disk) const {
    const auto run = away_.lower_bound(disk.value);
    if (run == away_.end()) return std::nullopt;
    return BlockServiceId{std::max(disk.value, run->second)};
}

const std::string* Disks::classOf(BlockServiceId disk) const {
    const auto known = disks_.find(disk.value);
    return known == disks_.end() ? nullptr : &known->second.disk_class;
}

std::span<const BlockServiceId> Disks::withRoom(const std::string& disk_class) const {
    const auto found = withRoom_.find(disk_class);
    if (found == withRoom_.end()) return {};
    return found->second;
}

u32 Disks::domain(BlockServiceId disk) const {
    const auto known = disks_.find(disk.value);
    return known == disks_.end() ? 0 : known->second.domain;
}

} // namespace skua::shard
