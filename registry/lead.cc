// What only the registry's leader does: gives groups their members, tells these, judges silent disks.
#include <fmt/format.h>
#include <algorithm>
#include <set>
#include "cdc/messages.h"
#include "core/base/log.h"
#include "core/cluster/host_messages.h"
#include "registry/ops/apply.h"
#include "registry/state.h"
#include "shard/messages.h"

namespace skua::registry {

namespace {

// Each change of the map makes the leader propose again what is not applied yet, so it proposes only so many at a time.
constexpr u16 kAssignedTogether = 64;
constexpr const char* kLost =
    "The servers have data, but this registry is new and does not know it. If the registry's data is lost, stop all registry "
    "servers "
    "and run `skua admin rebuild-registry`.";

std::vector<ServerRow> serversOf(const store::Reader& r, ServerRole role) {
    return allThat<Servers>(r, [&](const ServerRow& row) { return row.role == role; });
}

std::string machineConfig(const store::Reader& r, const Meta& meta, GroupId group) {
    if (kindOf(group) == GroupKind::kCoordinator)
        return wire::encode(cdc::CoordinatorConfig{meta.config.cluster, meta.config.shards});
    shard::ShardConfig config;
    config.cluster = meta.config.cluster;
    config.shard = ShardId{numberOf(group)};
    config.shards = meta.config.shards;
    config.policy = meta.config.policy;
    // An added shard knows itself by its number, which is not below `shards`. It hears the new count with all others (growth.h).
    if (const auto adding = Adding::get(r, {}); adding && config.shard.value >= config.shards) config.policy = adding->policy;
    config.policy.commit = 0; // A group begins at the oldest level. Clients take this default from the map.
    return wire::encode(config);
}

std::string askToConfirm(const std::set<BlockServiceId>& disks) {
    if (disks.empty()) return {};
    return fmt::format(
        "Repair of disk {0}{1} has not begun, because so many disks have failed within an hour that the network may be the "
        "reason. "
        "If the disk is lost, run `skua admin confirm-dead --disk {0}`.",
        disks.begin()->value, disks.size() > 1 ? fmt::format(" and {} more", disks.size() - 1) : "");
}

} // namespace

void Registry::lead(const store::Reader& r, raft::Time now, raft::Leader& leader) {
    const Meta meta = metaOf(r);
    if (meta.config.shards == 0) return;
    if (memory_.settled != meta.version) {
        assignGroups(r, meta, now, leader);
        if (formatGroups(r, meta, now, leader)) {
            memory_.settled = meta.version;
            memory_.unknown_groups = false;
        }
    }
    leader.trouble("lost", memory_.unknown_groups || memory_.unknown_disk > meta.last_disk ? kLost : "");
    judgeDisks(r, meta, now, leader); // comes first, because it notices that this machine has slept
    planMoves(r, now, leader);
    mendGroups(r, now, leader);
    spreadLeaders(r, now, leader);
    nameClocks(r, now, leader);
    raiseLevel(r, now, leader);
    memory_.key_watch.lead(r, now, leader);
    memory_.growth.lead(r, meta, memory_.summaries, now, leader, lastToken_);
}

void Registry::raiseLevel(const store::Reader& r, raft::Time now, raft::Leader& leader) {
    if (now.age.value < memory_.levels_at.value + (now.level < kLevel ? kSecond / 5 : kSecond)) return;
    memory_.levels_at = now.age;
    if (const auto due = memory_.levels.next(r, now.age)) leader.propose(net::encodeRequest(*due));
}

std::vector<ServerRow> Registry::serversForShards(const Moves& all) const {
    std::vector<ServerRow> servers;
    for (const auto& [_, host] : all.hosts)
        if (host.row.role == ServerRole::kShard && host.takes && host.steady_ns > 0) servers.push_back(host.row);
    return servers;
}

// New shards get as many members as the first one has.
Result<> Registry::admitShards(const store::Reader& r, Age now) const {
    const Moves all = lookAtMoves(r, now);
    const auto first = all.groups.find(groupOf(kRoot.shard()));
    const std::size_t needed = std::min<std::size_t>(all.replicas, first == all.groups.end() ? 1 : first->second.members.size());
    const std::size_t able = serversForShards(all).size();
    if (able >= needed) return Ok{};
    // A server tells its level less often than it sends heartbeats.
    const auto untold = [&](const auto& one) { return one.second.steady_ns > 0 && !mayHave(r, one.first, one.second.row.role); };
    if (now.value <= startedAt_.value + kUpWithin || std::ranges::any_of(all.hosts, untold))
        return Error(Code::Busy, "the registry has not heard all servers yet");
    return Error(Code::Conflict, fmt::format("new shards need {} shard servers that run and have room, but there are {}; "
                                             "`skua status` says which are missing",
                                             needed, able));
}

// Every group without members gets `replicas` of the servers of its role, spread evenly. Where so many do not come, those that
// are there make a beginning, and mendGroups() takes in the others. A local cluster starts all of them at once.
// Added shards go to the running servers that have the fewest groups.
void Registry::assignGroups(const store::Reader& r, const Meta& meta, raft::Time now, raft::Leader& leader) {
    const u32 replicas = std::max<u32>(1, meta.config.replicas);
    const bool waits = meta.config.local || now.age.value < startedAt_.value + kAwaitServersNs;
    const u16 shards = meta.config.shards, wanted = wantedShards(r, meta);
    const auto assign = [&](GroupKind kind, u16 from, u16 to, bool added) {
        std::optional<Moves> all;
        std::vector<ServerRow> servers;
        for (u16 n = from, unassigned = 0; n < to && unassigned < kAssignedTogether; n++) {
            const GroupId id = groupOf(kind, n);
            if (Groups::has(r, {id})) continue;
            unassigned++;
            if (auto at = memory_.assigned.find(id); at != memory_.assigned.end() && at->second == meta.version) continue;
            if (!all) all = lookAtMoves(r, now.age);
            if (servers.empty()) servers = added ? serversForShards(*all) : serversOf(r, roleOf(id));
            const bool listens = now.age.value <= startedAt_.value + kUpWithin;
            if (servers.empty() || (servers.size() < replicas && (added ? listens : waits))) break;
            SetGroup set;
            set.group.id = id;
            set.group.members = chooseMembers(servers, replicas, n, all->copies);
            memory_.assigned[id] = meta.version;
            leader.propose(net::encodeRequest(set));
        }
    };
    assign(GroupKind::kCoordinator, 0, 1, false);
    assign(GroupKind::kShard, 0, shards, false);
    assign(GroupKind::kShard, shards, wanted, true);
}

// Members of a group that is not formatted yet are told, until each has said yes. One that came back empty meanwhile is not that
// member any more: a majority will do, and mendGroups() takes it in as it is now. True: all groups are there and formatted.
bool Registry::formatGroups(const store::Reader& r, const Meta& meta, raft::Time now, raft::Leader& leader) {
    u32 formatted = 0, finished = 0;
    forEach<Groups>(r, [&](const GroupRow& row) {
        formatted += row.formatted && row.id != kRegistryGroup;
        if (row.formatted) return;
        bool all = true;
        std::size_t done = 0;
        for (const raft::Member& member : row.members) {
            Telling& t = memory_.telling[{row.id, member.server}];
            done += t.done;
            if (t.done) continue;
            auto server = Servers::get(r, {member.server});
            if (server && member.store != 0 && server->store != member.store) continue;
            const auto beat = memory_.heard.find(member.server);
            const Age last = std::max(startedAt_, beat == memory_.heard.end() ? Age{} : beat->second.at);
            const bool added = kindOf(row.id) == GroupKind::kShard && numberOf(row.id) >= meta.config.shards;
            if (added && now.age.value > last.value + kGoneNs) continue; // it gets the log from the others if it returns
            all = false;
            if (!server || t.token != 0 || now.age < t.not_before) continue;
            const raft::Format format{meta.config.cluster, row.id, row.members, {machineConfig(r, meta, row.id)}, row.made};
            t.token = ++lastToken_;
            leader.tellHost(server->address.text, net::encodeRequest(format), t.token);
        }
        if (!all || done <= row.members.size() / 2 || finished++ >= kAssignedTogether) return;
        if (std::exchange(memory_.assigned[row.id], meta.version) == meta.version) return;
        SetGroup set{row};
        set.group.formatted = true;
        leader.propose(net::encodeRequest(set));
    });
    return formatted == wantedShards(r, meta) + 1u;
}

void Registry::heard(const store::Reader&, raft::Time now, u64 token, const Result<std::string>& reply, raft::Leader&) {
    memory_.growth.heard(token, now.age);
    for (auto& [_, t] : memory_.mending) {
        if (t.token != token) continue;
        t.token = 0;
        t.not_before = Age{now.age.value + kRetryMendNs};
    }
    for (auto& [_, t] : memory_.telling) {
        if (t.token != token) continue;
        t.token = 0;
        if (reply) t.done = true;
        else t.not_before = Age{now.age.value + kRetryFormatNs};
        if (reply.code() == Code::Exists) memory_.unknown_groups = true;
    }
}

// Silent for long: dead, and repair begins. Back: up again. A new leader first listens for as long.
void Registry::judgeDisks(const store::Reader& r, const Meta& meta, raft::Time now, raft::Leader& leader) {
    if (now.age.value < memory_.decided_at.value + kSecond && memory_.decided_at.value != 0) return;
    // This machine slept, perhaps with all others: it has heard of nobody because it did not listen.
    if (memory_.decided_at.value != 0 && now.age.value > memory_.decided_at.value + kMinute) startedAt_ = now.age;
    memory_.decided_at = now.age;
    const u64 limit = dead_.after_ns ? dead_.after_ns : deadAfter(meta.config.local);
    Meta would = meta; // as Decide will find it
    Decide decide;
    if (now.has(Feature::kReturnedDomains)) decide.most_dead = dead_.most_dead;
    const u32 most = decide.most_dead ? decide.most_dead : deadDomainsPerHour(r, meta);
    std::set<BlockServiceId> waiting;
    Disks::scan(r, Disks::All{}, [&](const DiskKey& key, const StoredDisk& row) {
        if (row.disk.state == DiskState::kRemoved) return true;
        Age up_at;
        if (auto h = memory_.heard.find(row.disk.server); h != memory_.heard.end())
            if (auto d = h->second.disks.find(key.id); d != h->second.disks.end()) up_at = d->second.up_at;
        const bool dead = row.disk.state == DiskState::kDead;
        const bool silent = now.age.value - std::max(up_at, startedAt_).value > limit;
        const bool back = row.by_silence && up_at.value != 0 && now.age.value - up_at.value <= kUpWithin;
        DiskRow wanted = row.disk;
        if (back) {
            wanted.state = row.before;
            decide.disks.push_back(wanted);
        } else if (silent && !dead) {
            wanted.state = DiskState::kDead;
            if (mayDie(would, domainOf(r, row.disk), most, now.age)) decide.disks.push_back(wanted);
            else waiting.insert(key.id);
        }
        return decide.disks.size() < 4096;
    });
    for (BlockServiceId id : waiting)
        if (!memory_.waiting.contains(id))
            log::warn(
                "disk is silent, but not declared dead, because too many failure domains are dead already; the network may be "
                "the reason disk={}",
                id.value);
    memory_.waiting = std::move(waiting);
    leader.trouble("undecided disks", askToConfirm(memory_.waiting));
    if (!decide.disks.empty()) leader.propose(net::encodeRequest(decide));
}

} // namespace skua::registry
