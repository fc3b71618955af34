#include "client/admin/status/status.h"

#include <fmt/format.h>
#include <algorithm>
#include "client/admin/check/endangered.h"
#include "client/admin/disks.h"
#include "client/admin/keys.h"
#include "client/admin/repairs.h"
#include "client/admin/shards.h"
#include "client/admin/status/troubles.h"
#include "client/admin/upgrade.h"
#include "client/mounts/key_end.h"
#include "core/data/backup.h"
#include "core/data/geometry.h"

namespace skua::admin {

namespace {

constexpr u64 kSpaceLimit = 3 * kSecond;   // for shards to say what they hold: longer, and that is what there is to tell
constexpr u64 kJudgeLimit = kSecond;       // for counting files that miss blocks; then there are "at least" so many
constexpr u64 kWritersLimit = 2 * kSecond; // for the blocks of drained disks
constexpr std::size_t kKeysNamed = 5;      // that expire soon
constexpr int kLooks = 12;                 // for leaders, 100 ms apart

std::string roleName(registry::ServerRole role) {
    const char* names[] = {"registry", "cdc", "shard", "blocks", "mount"};
    return static_cast<u8>(role) < 5 ? names[static_cast<u8>(role)] : "unknown";
}

struct GroupFacts {
    u64 term = 0, last = 0; // the leader's
    std::string trouble;
    std::set<u32> down;         // servers that have the trouble
    std::map<u32, u64> applied; // by server
};

struct HostFacts {
    std::map<u32, GroupFacts> groups;            // by group
    std::map<u32, raft::RequestCounts> requests; // by server
};

// Terms and troubles are told to servers only: who holds the cluster's key may ask.
Task<HostFacts> askHosts(net::Pool& pool, std::vector<registry::ServerRow> servers) {
    HostFacts all;
    for (const auto& host : servers) {
        if (host.role > registry::ServerRole::kShard) continue; // it has no groups
        const auto reply = co_await hostStatusOf(pool, host.address, kSecond);
        if (!reply) continue;
        all.requests[host.id.value] = reply->requests;
        for (const auto& g : reply->groups) {
            auto& facts = all.groups[g.group.value];
            if (g.leading || facts.term == 0) facts.term = g.term.value;
            facts.last = std::max(facts.last, g.last.value);
            facts.applied[host.id.value] = g.applied.value;
            if (g.trouble.empty()) continue;
            facts.trouble = g.trouble;
            facts.down.insert(host.id.value);
        }
    }
    co_return all;
}

// By hints that may be seconds old. Empty: no member leads the group.
std::string leaderName(const registry::ClusterMap& map, const Hints& hints, const registry::GroupRow& g) {
    std::string name;
    for (const raft::Member& m : g.members)
        if (leads(hints, m.server, g.id)) name = serverName(map, m.server, "?");
    return name;
}

// A new cluster makes the groups of its shards and of the coordinator when their servers have registered.
u32 missingGroups(const registry::ClusterMap& map) {
    const auto made = [](const registry::GroupRow& g) { return g.id != kRegistryGroup && g.formatted; };
    return map.shards + 1u - static_cast<u32>(std::ranges::count_if(map.groups, made));
}

bool allLed(const registry::ClusterMap& map, const Hints& hints) {
    const auto unled = [&](const registry::GroupRow& g) { return leaderName(map, hints, g).empty(); };
    return missingGroups(map) == 0 && std::ranges::none_of(map.groups, unled);
}

Task<nlohmann::json> askLastBackup(Client& client) {
    const auto last = co_await askGroup<backup::GetLastBackup>(client, kRegistryGroup);
    nlohmann::json facts;
    if (!last) co_return facts;
    facts["taken"] = facts["age_seconds"] = nullptr;
    if (last->taken == Wall{}) co_return facts;
    facts["taken"] = last->taken.value / kSecond;
    facts["age_seconds"] = last->age_s;
    co_return facts;
}

// The space is counted for files with the root directory's policy.
Task<Result<client::FsSpace>> askRootSpace(Client& client) {
    limitRequests(client, kSpaceLimit);
    CO_TRY_OK(co_await client.metadata.policies.of(client.metadata.root(), true));
    const std::optional<client::FullSpan> span(client.metadata.policies.lastOf(client.metadata.root()));
    co_return co_await client::askSpace(client, span);
}

nlohmann::json serverJson(const registry::ServerRow& s, const registry::ServerHint* hint, const HostFacts& facts) {
    nlohmann::json one = {{"name", s.name},
                          {"role", roleName(s.role)},
                          {"address", s.address.text},
                          {"domain", s.domain},
                          {"up", hint != nullptr},
                          {"low", hint && hint->low}, // on room for metadata
                          {"incarnation", s.incarnation.value}};
    // Of groups, since it started; refused: Busy, before they were looked at.
    if (auto r = facts.requests.find(s.id.value); r != facts.requests.end())
        one["requests"] = {{"admitted", r->second.admitted},
                           {"refused", r->second.refused},
                           {"joined", r->second.joined},
                           {"waiting", r->second.waiting}};
    return one;
}

nlohmann::json groupJson(const registry::ClusterMap& map, const Hints& hints, const registry::GroupRow& g,
                         const HostFacts& facts) {
    nlohmann::json one = {{"kind", roleName(roleFor(g.id))},
                          {"id", numberOf(g.id)},
                          {"leader", leaderName(map, hints, g)},
                          {"members", nlohmann::json::array()},
                          {"wanted", std::max<std::size_t>(map.replicas, g.members.size())},
                          {"learners", g.learners.size()},
                          {"formatted", g.formatted},
                          {"term", nullptr}}; // only servers are told
    const auto f = facts.groups.find(g.id.value);
    if (f != facts.groups.end())
        one.update({{"term", f->second.term}, {"trouble", f->second.trouble}, {"lag", nlohmann::json::object()}});
    std::size_t there = votersThere(map, g, hints);
    for (const raft::Member& m : g.members) {
        const std::string name = serverName(map, m.server, "?");
        one["members"].push_back(name);
        if (f == facts.groups.end()) continue;
        if (f->second.down.contains(m.server.value) && there > 0) there--; // it is up, and its copy is not
        // Entries of the log that the member has not applied; null: it does not answer.
        const auto applied = f->second.applied.find(m.server.value);
        if (applied == f->second.applied.end()) one["lag"][name] = nullptr;
        else one["lag"][name] = f->second.last - std::min(f->second.last, applied->second);
    }
    one["there"] = there;
    return one;
}

// What the shards say. It is only asked if every group has a leader: a shard that nobody leads would be asked for minutes.
struct ShardFacts {
    Result<client::FsSpace> space;
    client::WaitingSpace to_be_freed{};
    Endangered endangered{};
    Endangered for_now{}; // if silent disks count as lost
    RepairReport repairs{.known = false};
    std::map<u32, Writers> writers{}; // of draining disks that no file needs

    u64 unreadable() const { return std::max(endangered.unreadable, for_now.unreadable); }
};

// Only the disk knows the blocks of files that are still being written, and it tells them only to servers.
Task<> askWriters(Client& client, net::Transport& servers, ShardFacts& shards) {
    std::vector<BlockServiceId> empty;
    for (const auto& [id, disk] : client.cluster.services())
        if (disk.state == registry::DiskState::kDraining && disk.up && !shards.repairs.referred.contains(id))
            empty.push_back(disk.id);
    if (empty.empty() || !shards.repairs.known) co_return;
    const u64 end = client.clock.now().value + kWritersLimit;
    for (const BlockServiceId disk : empty) {
        const auto found = co_await writersOf(client, servers, disk, end);
        shards.writers[disk.value] = found ? *found : Writers::kUnknown;
    }
    shards.repairs = co_await askRepairs(client, disksToEmpty(client.cluster.map())); // a writer may have committed meanwhile
}

nlohmann::json spaceAndDangers(const ShardFacts& shards) {
    const Endangered& endangered = shards.endangered;
    nlohmann::json out = spaceJson(*shards.space, shards.to_be_freed);
    out.update({{"endangered_files", endangered.contents}, // past versions, too
                {"endangered_spans", endangered.spans},
                {"unreadable_files", shards.unreadable()},
                {"endangered_complete", endangered.complete && shards.for_now.complete},
                {"endangered_unjudged", endangered.unjudged}});
    return out;
}

// Fills in the parts of the report that are about servers, disks, groups and space, and the verdict.
void judge(Client& client, registry::ClusterMap map, const Hints& hints, const HostFacts& facts, const ShardFacts& shards,
           const std::vector<Trouble>& troubles, Status& report) {
    const RepairReport& repairs = shards.repairs;
    const std::set<u32> gone = forgetLost(map, repairs, client.cluster);
    nlohmann::json& out = report.facts;
    out["cluster"] = toHex(map.cluster.value);
    out["map"] = {{"epoch", map.version.epoch}, {"number", map.version.number}};
    out["servers"] = out["disks"] = out["groups"] = out["troubles"] = nlohmann::json::array();
    u64 servers_up = 0, disks_fine = 0, led = 0, whole = 0; // whole: groups with all their members
    bool low = false;
    std::set<std::string> silent;  // failure domains
    std::vector<u32> without_room; // disks
    const Policy& policy = client.metadata.policies.lastOf(client.metadata.root());
    const u32 span = geometry::maxSpan(policy);
    const u32 parity = std::min(geometry::choose(policy, 1).parity, geometry::choose(policy, span).parity);
    const u32 longest_block = geometry::blockLength(geometry::choose(policy, span), span);
    Result<> written = Ok{}; // whether files can be: the smallest that needs disks, and a long one
    for (const u32 length : {1u, span})
        if (const Geometry g = geometry::choose(policy, length); written)
            written = client.services.takes(g, geometry::blockLength(g, length));
    for (const auto& s : map.servers) {
        const auto* hint = hintIfUp(hints, s.id);
        servers_up += hint != nullptr;
        low = low || (hint && hint->low);
        out["servers"].push_back(serverJson(s, hint, facts));
    }
    for (const auto& [_, d] : client.cluster.services()) {
        if (gone.contains(d.id.value)) continue;
        const bool up = d.up && d.state == registry::DiskState::kUp;
        const auto asked = shards.writers.find(d.id.value);
        const Writers writers = asked != shards.writers.end() ? asked->second : d.up ? Writers::kUnknown : Writers::kNone;
        const bool empty = d.state == registry::DiskState::kDraining && repairs.known && !repairs.referred.contains(d.id.value);
        const bool drained = empty && writers != Writers::kSome;
        if (up && d.free < kRoomForRepair) without_room.push_back(d.id.value);
        disks_fine += up || (d.up && drained);
        if (!d.up || d.state == registry::DiskState::kDead) silent.insert(d.domain);
        const std::string server = registry::rowWithId(map.disks, d.id) ? serverName(map, d.server, "?") : "";
        out["disks"].push_back({{"id", d.id.value},
                                {"server", server},
                                {"state", stateName(d.state)},
                                {"class", d.disk_class},
                                {"up", up},
                                {"silent", !d.up},
                                {"full", up && d.free < longest_block},
                                {"capacity", d.capacity},
                                {"free", d.free},
                                {"used", d.used},
                                {"incarnation", d.incarnation.value}});
        if (d.state == registry::DiskState::kDraining && repairs.known) out["disks"].back()["drained"] = drained;
        if (empty)
            out["disks"].back()["being_written"] = writers == Writers::kUnknown ? nlohmann::json() : nlohmann::json(!drained);
    }
    for (const auto& g : map.groups) {
        const nlohmann::json& one = out["groups"].emplace_back(groupJson(map, hints, g, facts));
        led += one["leader"] != "";
        whole += one["there"] == one["wanted"];
    }
    if (shards.space) out["space"] = spaceAndDangers(shards);
    else report.why_no_space = shards.space.error().message();
    out["repair"] = repairs.known ? repairs.json() : nlohmann::json(); // null: not known
    const bool works = !low && led == map.groups.size() && shards.space.has_value() && silent.size() <= parity && written &&
                       std::ranges::none_of(troubles, &Trouble::fails);
    // Files that only miss a block can be read, and nothing is away: they are counted, and raise no alarm.
    const bool healthy = works && troubles.empty() && shards.unreadable() == 0 && servers_up == map.servers.size() &&
                         disks_fine == map.disks.size() && whole == map.groups.size();
    out["healthy"] = healthy;
    out["degraded"] = works && !healthy;
    out["writable"] = written.has_value();
    for (const Trouble& t : troubles) out["troubles"].push_back({{"server", t.server}, {"text", t.text}});
    report.missed_blocks = shards.endangered.text();
    if (shards.for_now.unreadable > shards.endangered.unreadable) report.missed_blocks += shards.for_now.textForNow();
    report.missed_blocks += repairs.text() + repairs.textOfRoom(without_room);
    if (silent.size() > parity)
        report.missed_blocks += fmt::format(
            "more failure domains are missing ({}) than parity can replace ({}), so some files may be unreadable until disks are "
            "back\n",
            silent.size(), parity);
    for (const std::string& shard : shards.endangered.unjudged)
        report.missed_blocks += "files that miss blocks could not be counted on " + shard + "\n";
    if (!written)
        report.unwritable = fmt::format("{} cannot be written: {}", written.code() == Code::NoSpace ? "long files" : "files",
                                        written.error().detail);
}

// Their mounts may still hold changes.
std::string expiredLately(const std::vector<net::KeyRow>& keys, Wall now) {
    std::string lines;
    std::size_t named = 0;
    for (const net::KeyRow& key : keys)
        if (key.state == net::KeyState::kExpired && now.value < key.expires.value + client::kKeyWarningNs && named++ < kKeysNamed)
            lines += fmt::format("The key '{0}' has expired. `skua admin key extend {0} --expires 90d` lets its mounts go on.\n",
                                 key.name());
    return lines;
}

// With the cluster's key, `servers` is not null, and all keys count. Otherwise only the caller's own does.
Task<> addExpiringKeys(Client& client, net::Transport* servers, u32 own_version, Status& report) {
    std::vector<client::KeyEnd> ends;
    const std::optional<client::KeyEnd> own = co_await client::askKeyEnd(client, own_version);
    if (own) ends.push_back(*own);
    if (servers) {
        net::GroupCaller caller(client.clock, *servers, client.cluster, ClientId{}, Random(client.options.seed),
                                client.metadata.caller.limits());
        const registry::GetKeys all;
        const auto list = co_await caller.query(kRegistryGroup, all);
        if (list) {
            report.expiring = expiredLately(list->keys, client.clock.wall());
            for (const net::KeyRow& key : list->keys)
                if (const auto end = client::endOf(key, key.version); end && !(own && own->name == end->name))
                    ends.push_back(*end);
        }
    }
    const Wall now = client.clock.wall();
    std::erase_if(ends, [&](const client::KeyEnd& end) { return !end.soon(now); });
    std::ranges::sort(ends, {}, &client::KeyEnd::at);
    nlohmann::json& out = report.facts["expiring_keys"] = nlohmann::json::array();
    for (const client::KeyEnd& end : ends) {
        if (out.size() < kKeysNamed) report.expiring += end.text(now) + "\n";
        out.push_back({{"name", end.name}, {"expires", end.at.value / kSecond}});
    }
    if (ends.size() > kKeysNamed)
        report.expiring += fmt::format("{} keys in all expire soon; `skua admin key list` shows when.\n", ends.size());
}

// What the servers say of themselves is asked before.
Task<Result<Status>> gather(Client& client, net::Transport* servers, HostFacts facts, std::vector<Trouble> troubles) {
    CO_TRY_OK(co_await client.cluster.refresh());
    // A change of leaders is normal, so status reports only groups that still have no leader after a moment.
    for (int i = 0; i < kLooks && !allLed(client.cluster.map(), client.cluster.serverHints()); i++) {
        co_await sleepFor(client.clock, 100 * kMillisecond);
        CO_TRY_OK(co_await client.cluster.refresh());
    }
    const Hints hints = client.cluster.serverHints();
    UpgradeFacts upgrade; // to the cluster's next level
    const registry::ClusterMap& map = upgrade.map = client.cluster.map();
    const bool all_led = allLed(map, hints);
    ShardFacts shards{
        Error(Code::Unavailable, missingGroups(map) > 0 ? "not all metadata groups exist yet" : "a group has no leader")};
    if (all_led) {
        shards.space = co_await askRootSpace(client);
        if (shards.space) shards.to_be_freed = co_await client::askWaitingSpace(client);
        auto levels = co_await levelsOf(client);
        if (levels) upgrade.levels = std::move(*levels);
    }
    const bool confined = client.metadata.root() != kRoot; // such a key learns nothing about other files
    if (shards.space && !confined) {
        shards.endangered = co_await findEndangered(client, kJudgeLimit);
        if (anyDiskIsSilent(client.cluster))
            shards.for_now = co_await findEndangered(client, kJudgeLimit, nullptr, Silent::kIsLost);
        shards.repairs = co_await askRepairs(client, disksToEmpty(map));
        if (servers) co_await askWriters(client, *servers, shards);
    }
    Status report;
    judge(client, map, hints, facts, shards, troubles, report);
    nlohmann::json& out = report.facts;
    out["missing_groups"] = missingGroups(map);
    const auto growth = co_await client.cluster.askShards();
    const u64 inodes = shards.space ? shards.space->inodes : 0;
    const u16 wanted = growth ? growth->wanted : map.shards;
    out["shards"] = {
        {"count", map.shards}, {"adding", wanted - std::min(wanted, map.shards)}, {"to_add", shardsToAdd(map.shards, inodes)}};
    out["shards"]["inodes"] = growth ? growth->inodes : std::vector<u64>();
    report.shards = adviceOnShards(map.shards, wanted, inodes);
    const UpgradeReport levels = reportUpgrade(upgrade);
    out["backup"] = nullptr; // not known
    if (all_led) out["backup"] = co_await askLastBackup(client);
    out["secure"] = nullptr;
    if (shards.space && upgrade.levels) { // A new cluster can be secure before it has its level.
        const bool has_keys = upgrade.levels->ready >= levelFor(Feature::kVolumes);
        const auto own = co_await askGroup<registry::GetOwnKey>(client, kRegistryGroup);
        if (own || !has_keys) out["secure"] = own && own->settings.secure;
        if (own && has_keys && !confined) report.keys = co_await warningAboutKeys(client, own->settings.secure);
    }
    out["level"] = upgrade.levels ? nlohmann::json(levels.level) : nlohmann::json(); // null: not known
    if (upgrade.levels && levels.under_way) out["upgrade"] = {{"state", levels.headline}, {"waits", levels.waits}};
    if (levels.wants_attention) report.upgrade = levels.headline + " `skua admin upgrade` says what to do.";
    co_return report;
}

} // namespace

Result<Status> statusOf(client::Process& process) {
    HostFacts facts;
    const auto servers = connectWithClusterKey(process, "skua status");
    net::Pool* const as_server = servers ? &servers->pool() : nullptr;
    if (as_server) facts = process.run(askHosts(*as_server, process.client().cluster.map().servers));
    TRY(Status report, process.run(gather(process.client(), as_server, std::move(facts), troublesOf(process))));
    (void)process.run(addExpiringKeys(process.client(), as_server, process.credentials().version, report));
    return report;
}

nlohmann::json spaceJson(const client::FsSpace& space, const client::WaitingSpace& waiting) {
    return {{"capacity", space.capacity},
            {"free", space.free},
            {"free_logical", space.free_logical},
            {"used", space.used},
            {"files", space.files},
            {"directories", space.directories},
            {"bytes", space.bytes},
            {"past_bytes", space.past_bytes},
            {"reserved", space.claimed},
            {"replaced", waiting.replaced_bytes},
            {"replaced_free_in_s", waiting.replaced_for_ns / kSecond},
            {"next_past_free_in_s", waiting.past_in_ns ? nlohmann::json(*waiting.past_in_ns / kSecond) : nlohmann::json()}};
}

} // namespace skua::admin
