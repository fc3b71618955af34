// Compiled alone.
#include "registry/overview.h"

#include <fmt/format.h>
#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>
#include <set>
#include "core/base/config.h"
#include "core/data/geometry.h"
#include "core/net/monitoring/monitor.h"

namespace skua::registry {

namespace {

using Json = nlohmann::json;

const char* nameOfRole(ServerRole role) {
    switch (role) {
        case ServerRole::kRegistry: return "registry";
        case ServerRole::kCoordinator: return "cdc";
        case ServerRole::kShard: return "shard";
        case ServerRole::kBlocks: return "blocks";
        case ServerRole::kMount: return "mount";
    }
    return "unknown";
}
const char* nameOfState(DiskState state) {
    switch (state) {
        case DiskState::kUp: return "up";
        case DiskState::kReadOnly: return "read-only";
        case DiskState::kDraining: return "draining";
        case DiskState::kDead: return "dead";
        case DiskState::kRemoved: return "removed";
    }
    return "unknown";
}
std::string nameOfGroup(GroupId group) {
    if (group == kRegistryGroup) return "registry";
    if (group == kCoordinatorGroup) return "cdc";
    return fmt::format("shard {}", numberOf(group));
}
std::string hostOf(const net::Address& address) { return address.text.substr(0, address.text.rfind(':')); }

// Names may have any bytes; JSON has only UTF-8.
std::string written(const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace); }

// Dead and draining disks that no file needs.
std::set<BlockServiceId> emptied(const Seen& seen) {
    const std::vector<BlockServiceId> asked = disksToEmpty(seen.map);
    std::set<BlockServiceId> empty;
    for (std::size_t i = 0; i < asked.size() && i < seen.repair.referred.size(); i++)
        if (seen.repair.known && !seen.repair.referred[i]) empty.insert(asked[i]);
    return empty;
}

void addSlowParts(const std::map<std::string, Paces>& servers, std::vector<net::Sample>& samples) {
    std::set<std::pair<std::string, BlockServiceId>> slow;
    for (const SlowPart& part : slowParts(servers)) slow.emplace(part.server, part.disk);
    const auto flag = [&](const std::string& server, BlockServiceId disk) { return slow.contains({server, disk}) ? 1.0 : 0.0; };
    for (const auto& [server, paces] : servers)
        samples.push_back({"skua_cluster_server_slow",
                           "1 if the block server moves data much more slowly than the others",
                           {{"server", server}},
                           flag(server, {})});
    for (const auto& [server, paces] : servers)
        for (const DiskPace& d : paces.disks)
            if (d.disk.value != 0)
                samples.push_back({"skua_cluster_disk_slow",
                                   "1 if the disk is much slower than the others of its class",
                                   {{"disk", std::to_string(d.disk.value)}, {"server", server}},
                                   flag(server, d.disk)});
}

void addKeyEnds(const std::map<std::string, u64>& key_seconds, std::vector<net::Sample>& samples) {
    const char* const name = "skua_cluster_key_expiry_seconds";
    const char* const help = "Time until the named key expires; infinite and without a key if none will";
    for (const auto& [key, seconds] : key_seconds) samples.push_back({name, help, {{"key", key}}, static_cast<double>(seconds)});
    if (key_seconds.empty()) samples.push_back({name, help, {}, std::numeric_limits<double>::infinity()});
}

class Judge {
public:
    explicit Judge(const Seen& seen) : seen_(seen), map_(seen.map) {
        for (const ServerHint& hint : seen.servers) hints_[hint.id.value] = &hint;
        for (const DiskHint& hint : seen.disks) diskHints_[hint.id.value] = &hint;
        const std::set<BlockServiceId> empty = emptied(seen);
        for (const DiskRow& disk : map_.disks) {
            if (!empty.contains(disk.id)) continue;
            if (disk.state == DiskState::kDraining) drained_.insert(disk.id.value);
            else if (!diskUp(disk.id)) gone_.insert(disk.id.value);
        }
    }

    std::string json() {
        Json all = {{"cluster", toHex(map_.cluster.value)}, {"at_ms", seen_.at_ms}};
        all["machines"] = machines();
        all["disks"] = disks();
        all["groups"] = groups();
        judgeRoom();
        all["space"] = {{"capacity", capacity_}, {"used", used_}, {"free", free_}};
        all["repair"] = repair();
        for (const auto& [server, text] : seen_.troubles) troubles_.push_back(server + ": " + text);
        for (const SlowPart& part : slowParts(seen_.paces)) troubles_.push_back(part.server + ": " + part.text());
        const Policy& policy = map_.policy;
        const u32 parity =
            std::min(geometry::choose(policy, 1).parity, geometry::choose(policy, geometry::maxSpan(policy)).parity);
        if (silent_.size() > parity) {
            works_ = false;
            troubles_.insert(troubles_.begin(),
                             fmt::format("More failure domains are missing ({}) than parity can replace ({}). Some "
                                         "files may be unreadable until disks are back.",
                                         silent_.size(), parity));
        }
        all["health"] = !works_ ? "not healthy" : troubles_.empty() ? "healthy" : "degraded";
        all["troubles"] = troubles_;
        return written(all);
    }

private:
    bool serverUp(ServerId id) const {
        const auto at = hints_.find(id.value);
        return at != hints_.end() && at->second->up;
    }
    bool diskUp(BlockServiceId id) const {
        const auto at = diskHints_.find(id.value);
        return at != diskHints_.end() && at->second->up;
    }
    std::string nameOf(ServerId id) const {
        const auto at = std::ranges::find(map_.servers, id, &ServerRow::id);
        return at == map_.servers.end() ? "?" : at->name;
    }

    std::string howToStart(const ServerRow& server) const {
        if (map_.local)
            return fmt::format("`skua cluster logs {0}` may say why, and `skua cluster start {0}` starts it.", server.name);
        return fmt::format("On its machine, `journalctl -u skua-{0}` says why, and `systemctl restart skua-{0}` starts it.",
                           nameOfRole(server.role));
    }

    // For a disk whose server runs.
    std::string troubleOf(const DiskRow& disk) const {
        const std::string name = fmt::format("Disk {} of {}", disk.id.value, nameOf(disk.server));
        if (!diskUp(disk.id)) return name + " does not answer. The log of its server says why; check that the disk is mounted.";
        if (disk.state == DiskState::kDraining)
            return name + " is draining. Leave it in place until `skua status` calls it drained.";
        return fmt::format("{} is {}. `skua admin set-up --disk {}` lets it take blocks again.", name, nameOfState(disk.state),
                           disk.id.value);
    }

    // Whether a long file can be written. A writer needs one failure domain more than there are data blocks.
    void judgeRoom() {
        const u32 span = geometry::maxSpan(map_.policy);
        const Geometry g = geometry::choose(map_.policy, span);
        std::set<std::string> live, with_room;
        for (const DiskRow& disk : map_.disks) {
            const auto server = std::ranges::find(map_.servers, disk.server, &ServerRow::id);
            if (server == map_.servers.end() || disk.state != DiskState::kUp || !diskUp(disk.id)) continue;
            const std::string& domain = server->domain.empty() ? server->name : server->domain;
            const DiskHint& hint = *diskHints_[disk.id.value];
            live.insert(domain);
            const bool reported = hint.free != 0 || hint.used != 0;
            if (!reported || hint.free >= geometry::blockLength(g, span)) with_room.insert(domain);
        }
        const u32 least = std::min<u32>(g.blocks(), g.data + 1u);
        if (with_room.size() >= least) return;
        works_ = false;
        const bool full = live.size() >= least;
        troubles_.push_back(fmt::format("Long files cannot be written: the scheme {}+{} needs {} failure domains, and {} {}",
                                        g.data, g.parity, least, full ? with_room.size() : live.size(),
                                        full ? "have room. Add disks, or remove files and `skua purge -r` their directory."
                                             : "take blocks. Bring the missing disks back, or add disks."));
    }

    Json machines() {
        std::map<std::string, Json> byHost;
        for (const ServerRow& server : map_.servers) {
            const bool up = serverUp(server.id);
            const auto holdsDisk = [&](const DiskRow& d) { return d.server == server.id && !gone_.contains(d.id.value); };
            if (!up && server.role == ServerRole::kBlocks && std::ranges::none_of(map_.disks, holdsDisk)) continue;
            Json& machine = byHost[hostOf(server.address)];
            machine["name"] = hostOf(server.address);
            Json one = {{"name", server.name}, {"role", nameOfRole(server.role)}, {"up", up}};
            if (const auto at = seen_.operations.find(server.id.value); at != seen_.operations.end())
                one["operations"] = at->second;
            machine["servers"].push_back(std::move(one));
            if (!up) {
                troubles_.push_back(
                    fmt::format("The server {} at {} does not answer. {}", server.name, server.address.text, howToStart(server)));
            } else if (hints_[server.id.value]->low) {
                works_ = false;
                troubles_.push_back(fmt::format("The metadata disk of {} is almost full. Free space on that disk.", server.name));
            }
        }
        Json all = Json::array();
        for (auto& [_, machine] : byHost) all.push_back(std::move(machine));
        return all;
    }

    Json disks() {
        Json all = Json::array();
        for (const DiskRow& disk : map_.disks) {
            if (gone_.contains(disk.id.value) || disk.state == DiskState::kRemoved) continue;
            const bool up = diskUp(disk.id);
            const auto server = std::ranges::find(map_.servers, disk.server, &ServerRow::id);
            if (server != map_.servers.end() && (!up || disk.state == DiskState::kDead)) silent_.insert(server->domain);
            Json one = {{"id", disk.id.value},
                        {"server", nameOf(disk.server)},
                        {"state", nameOfState(disk.state)},
                        {"up", up},
                        {"capacity", disk.capacity}};
            if (const auto hint = diskHints_.find(disk.id.value); hint != diskHints_.end()) {
                one["used"] = hint->second->used;
                one["free"] = hint->second->free;
                used_ += hint->second->used;
                if (up) free_ += hint->second->free;
            }
            capacity_ += disk.capacity;
            if (const auto info = seen_.infos.find(disk.id.value); info != seen_.infos.end()) {
                one["folder"] = info->second.path;
                one["read_bytes"] = info->second.read_bytes;
                one["written_bytes"] = info->second.written_bytes;
                one["errors"] = info->second.errors;
            }
            if (up && drained_.contains(disk.id.value)) one["drained"] = true;
            else if (up ? disk.state != DiskState::kUp : serverUp(disk.server)) troubles_.push_back(troubleOf(disk));
            all.push_back(std::move(one));
        }
        return all;
    }

    Json groups() {
        Json all = Json::array();
        for (const GroupRow& group : map_.groups) {
            std::string leader;
            std::size_t there = 0;
            for (const raft::Member& member : group.members) {
                if (!serverUp(member.server)) continue;
                there++;
                const std::vector<GroupId>& leads = hints_[member.server.value]->leads;
                if (std::ranges::find(leads, group.id) != leads.end()) leader = nameOf(member.server);
            }
            const std::size_t wanted = std::max<std::size_t>(map_.replicas, group.members.size());
            const std::string name = nameOfGroup(group.id);
            if (leader.empty()) {
                works_ = false;
                troubles_.push_back(
                    fmt::format("The metadata group {} has no leader. A majority of its servers must run.", name));
            } else if (there < wanted) {
                troubles_.push_back(fmt::format("The metadata group {} has only {} of {} members. Start its servers, or add one.",
                                                name, there, wanted));
            }
            all.push_back({{"name", name}, {"leader", leader}, {"there", there}, {"wanted", wanted}});
        }
        const auto made = [](const GroupRow& group) { return group.id != kRegistryGroup && group.formatted; };
        if (std::ranges::count_if(map_.groups, made) <= map_.shards) {
            works_ = false;
            troubles_.push_back(
                "Not all metadata groups exist yet. The registry makes them when skua-shard and skua-cdc run on the metadata "
                "machines.");
        }
        return all;
    }

    // A word or two, and an explanation that may be empty. Shards count spans only for disks that are dead or draining.
    std::pair<std::string, std::string> repairState() const {
        const RepairWork& r = seen_.repair;
        const auto undecided = [&](const DiskRow& disk) {
            return !diskUp(disk.id) && disk.state != DiskState::kDead && !drained_.contains(disk.id.value);
        };
        if (r.spans > 0) return {"running", ""};
        if (r.unreadable > 0) return {"not possible", fmt::format("{} parts have too few blocks left.", r.unreadable)};
        if (r.blocked > 0) return {"blocked", fmt::format("{} parts need a disk in another failure domain.", r.blocked)};
        if (const auto disk = std::ranges::find_if(map_.disks, undecided); disk != map_.disks.end())
            return {"not begun", fmt::format("Disk {0} is missing, but not declared dead yet. If it is lost, "
                                             "`skua admin confirm-dead --disk {0}` begins the repair now.",
                                             disk->id.value)};
        if (!r.complete || std::ranges::count(r.referred, 0) < std::ssize(r.referred))
            return {"checking", "The shards are looking for files that miss blocks."};
        return {"nothing to do", ""};
    }

    Json repair() {
        const RepairWork& r = seen_.repair;
        if (r.unreadable > 0)
            troubles_.push_back(
                fmt::format("{} parts of files cannot be read, because too few of their blocks are left. Bring dead disks back "
                            "if you can; `skua find --endangered` lists the files.",
                            r.unreadable));
        if (r.blocked > 0)
            troubles_.push_back(fmt::format(
                "Repair of {} parts of files waits for a disk in another failure domain. Bring a disk back, or add one.",
                r.blocked));
        if (!r.known) return nullptr;
        Json left;
        if (r.complete && r.spans > 0 && r.spans_per_hour > 0) left = std::max<u64>(1, r.spans * 3600 / r.spans_per_hour);
        const auto [state, why] = repairState();
        return {{"spans", r.spans},     {"bytes_per_s", r.bytes_per_s},
                {"seconds_left", left}, {"complete", r.complete},
                {"state", state},       {"why", why}};
    }

    const Seen& seen_;
    const ClusterMap& map_;
    std::map<u32, const ServerHint*> hints_;
    std::map<u32, const DiskHint*> diskHints_;
    std::set<u32> gone_, drained_; // disks that nobody misses
    std::set<std::string> silent_; // failure domains
    std::vector<std::string> troubles_;
    u64 capacity_ = 0, used_ = 0, free_ = 0;
    bool works_ = true;
};

} // namespace

std::vector<BlockServiceId> disksToEmpty(const ClusterMap& map) {
    std::vector<BlockServiceId> disks;
    for (const DiskRow& disk : map.disks)
        if ((disk.state == DiskState::kDead || disk.state == DiskState::kDraining) && disks.size() < 4'096)
            disks.push_back(disk.id);
    return disks;
}

std::string overview(const Seen& seen) { return Judge(seen).json(); }

std::string overviewWithoutLeader(const ClusterMap& map, u64 age_s) {
    Json all = {{"health", "not healthy"}};
    std::string why = "The registry has no leader that answers; a majority of its servers must run.";
    if (map.servers.empty()) {
        why += " This server has not heard of the cluster's state since it started.";
    } else {
        why += fmt::format(" This server knew the cluster's state {} seconds ago.", age_s);
        std::string registries;
        for (const ServerRow& server : map.servers)
            if (server.role == ServerRole::kRegistry)
                registries += fmt::format("{}{} at {}", registries.empty() ? "" : ", ", server.name, server.address.text);
        why += " Registry servers: " + registries + ".";
        all["cluster"] = toHex(map.cluster.value);
    }
    all["troubles"] = Json::array({why});
    return written(all);
}

std::string clusterMetrics(const Seen* seen) {
    std::vector<net::Sample> samples;
    const auto add = [&](const char* name, const char* help, u64 value) {
        samples.push_back({name, help, {}, static_cast<double>(value)});
    };
    add("skua_cluster_survey_complete", "1 if all shards have counted their spans; otherwise the other values may be too low",
        seen && seen->repair.known && seen->repair.complete);
    if (!seen) return net::promText(samples);
    const RepairWork& r = seen->repair;
    add("skua_cluster_repair_spans",
        "Spans that miss blocks, use a draining disk or have several blocks in one failure domain, and can be repaired now",
        r.spans);
    add("skua_cluster_blocked_spans", "Spans whose repair waits for a disk in another failure domain", r.blocked);
    add("skua_cluster_unreadable_spans", "Spans that have lost more blocks than parity can replace", r.unreadable);
    add("skua_cluster_repair_bytes_per_second", "How fast repair has written blocks recently", r.bytes_per_s);
    const std::set<BlockServiceId> empty = emptied(*seen);
    const auto needed = [&](const DiskRow& disk) { return disk.state == DiskState::kDead && !empty.contains(disk.id); };
    add("skua_cluster_dead_disks", "Dead disks on which files still have blocks",
        static_cast<u64>(std::ranges::count_if(seen->map.disks, needed)));
    addSlowParts(seen->paces, samples);
    addKeyEnds(seen->key_seconds, samples);
    if (const auto& last = seen->last_backup)
        samples.push_back({"skua_cluster_backup_age_seconds",
                           "Age of the last backup of the metadata; infinite if there is none",
                           {},
                           last->taken == Wall{} ? std::numeric_limits<double>::infinity() : static_cast<double>(last->age_s)});
    return net::promText(samples);
}

} // namespace skua::registry
