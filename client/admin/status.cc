// status: asks the servers how they are. status_text.h says it.
#include <fmt/format.h>
#include <algorithm>
#include <ctime>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include "client/cli/admin/admin.h"
#include "client/cli/all.h"
#include "client/cli/cluster/mounts.h"
#include "client/cli/status/disk_infos.h"
#include "client/admin/endangered.h"
#include "client/admin/repairs.h"
#include "client/cli/status/status_away.h"
#include "client/cli/status/status_text.h"
#include "client/admin/troubles.h"
#include "client/admin/upgrade.h"
#include "client/cli/status/waiting_space.h"
#include "core/base/config.h"
#include "core/data/backup.h"
#include "core/data/geometry.h"
#include "core/net/keys.h"
#include "raft/messages.h"

namespace skua::cli {

namespace {

constexpr u64 kSpaceLimit = 3 * kSecond; // for shards to say what they hold: longer, and that is what there is to tell
constexpr u64 kJudgeLimit = kSecond;     // for counting files that miss blocks; then there are "at least" so many
constexpr int kLooks = 12;               // for leaders, 100 ms apart

const char* stateName(registry::DiskState state) {
    switch (state) {
        case registry::DiskState::kUp: return "up";
        case registry::DiskState::kReadOnly: return "read-only";
        case registry::DiskState::kDraining: return "draining";
        case registry::DiskState::kDead: return "dead";
        case registry::DiskState::kRemoved: return "removed";
    }
    return "unknown";
}
const char* kindName(GroupId id) {
    switch (kindOf(id)) {
        case GroupKind::kRegistry: return "registry";
        case GroupKind::kCoordinator: return "cdc";
        default: return "shard";
    }
}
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
Task<HostFacts> askHosts(net::Pool& pool, std::vector<registry::ServerRow> hosts) {
    HostFacts all;
    for (const auto& host : hosts) {
        net::Message message;
        message.kind = net::Kind::kHost;
        message.body = wire::encode(raft::HostRequest{raft::HostStatus{}});
        auto answer = co_await pool.call(host.address, std::move(message), kSecond);
        raft::HostStatus::Reply reply;
        if (!answer || !wire::decode(answer->body, reply)) continue;
        all.requests[host.id.value] = reply.requests;
        for (const auto& g : reply.groups) {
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

HostFacts hostFacts(client::Process& process) {
    const std::string path = process.config().path("cluster_key");
    if (path.empty()) return {};
    auto keys = net::Keys::load(path);
    if (!keys) return {};
    std::vector<registry::ServerRow> hosts;
    for (const auto& s : process.client().cluster.map().servers)
        if (s.role == registry::ServerRole::kRegistry || s.role == registry::ServerRole::kCoordinator ||
            s.role == registry::ServerRole::kShard)
            hosts.push_back(s);
    net::Pool pool(process.ring(), net::Credentials::server(*keys, "skua status"));
    auto all = process.run(askHosts(pool, hosts));
    (void)process.run(pool.stop());
    return all;
}

// By hints that may be seconds old.
bool allLed(const Client& client) {
    const registry::ClusterMap map = client.cluster.map();
    const auto hints = client.cluster.serverHints();
    return std::all_of(map.groups.begin(), map.groups.end(), [&](const registry::GroupRow& g) {
        return std::any_of(g.members.begin(), g.members.end(), [&](const raft::Member& m) {
            auto h = hints.find(m.server.value);
            return h != hints.end() && h->second.up &&
                   std::find(h->second.leads.begin(), h->second.leads.end(), g.id) != h->second.leads.end();
        });
    });
}

// A new cluster makes the groups of its shards and of the coordinator when their servers have registered.
u32 missingGroups(const registry::ClusterMap& map) {
    const auto made = [](const registry::GroupRow& g) { return g.id != kRegistryGroup && g.formatted; };
    return map.shards + 1u - static_cast<u32>(std::ranges::count_if(map.groups, made));
}

Task<nlohmann::json> askLastBackup(Client& client) {
    const backup::GetLastBackup ask;
    const auto last = co_await client.metadata.caller().query(kRegistryGroup, ask);
    nlohmann::json facts;
    if (!last) co_return facts;
    facts["taken"] = facts["age_seconds"] = nullptr;
    if (last->taken == Wall{}) co_return facts;
    facts["taken"] = last->taken.value / kSecond;
    facts["age_seconds"] = last->age_s;
    co_return facts;
}

// Fills in the report; what the servers said of themselves is asked before.
Task<Result<>> status(Client& client, HostFacts facts, std::vector<Trouble> troubles, std::vector<MountPoint> mounts,
                      StatusReport& report) {
    CO_TRY_OK(co_await client.cluster.refresh());
    // Leaders change, and that is no trouble: only who is still missing after a moment is.
    for (int i = 0; i < kLooks && (missingGroups(client.cluster.map()) > 0 || !allLed(client)); i++) {
        Sleep nap(client.clock, 100 * kMillisecond);
        co_await nap;
        CO_TRY_OK(co_await client.cluster.refresh());
    }
    registry::ClusterMap map = client.cluster.map();
    const auto hints = client.cluster.serverHints();
    // A shard that nobody leads would be asked for minutes; that it has no leader is what is to be told.
    const u32 missing_groups = missingGroups(map);
    const bool all_led = missing_groups == 0 && allLed(client);
    Result<client::FsSpace> space =
        Error(Code::Unavailable, missing_groups > 0 ? "not all metadata groups exist yet" : "a group has no leader");
    client::WaitingSpace to_be_freed;
    if (all_led) {
        net::CallerLimits limits = client.metadata.caller().limits();
        limits.total_ns = kSpaceLimit;
        client.metadata.caller().setLimits(limits);
        const auto of_root = co_await client.metadata.policyOf(kRoot, true);
        const std::optional<client::FullSpan> span(client.metadata.lastPolicyOf(kRoot));
        if (of_root) space = co_await client::askSpace(client, span);
        else space = of_root.error();
        if (space) to_be_freed = co_await client::askWaitingSpace(client);
    }
    UpgradeFacts upgrade; // to the cluster's next level
    if (all_led) {
        auto levels = co_await levelsOf(client);
        if (levels) upgrade.levels = std::move(*levels);
    }
    upgrade.map = map;
    const UpgradeReport levels = reportUpgrade(upgrade);
    Endangered endangered;
    if (space) endangered = co_await findEndangered(client, kJudgeLimit);
    RepairReport repairs;
    repairs.known = false;
    auto to_empty = disksToEmpty(map);
    if (space) repairs = co_await askRepairs(client, std::move(to_empty));
    const std::set<u32> gone = forgetLost(map, repairs, client.cluster);
    nlohmann::json& out = report.facts;
    out["cluster"] = toHex(map.cluster.value);
    out["map"] = {{"epoch", map.version.epoch}, {"number", map.version.number}};
    out["servers"] = nlohmann::json::array();
    out["disks"] = nlohmann::json::array();
    out["groups"] = nlohmann::json::array();
    auto nameOf = [&](ServerId id) {
        for (const auto& s : map.servers)
            if (s.id == id) return s.name;
        return std::string("?");
    };
    u64 servers_up = 0, disks_fine = 0, led = 0, whole = 0; // whole: groups with all their members
    bool low = false;
    std::set<std::string> silent; // failure domains
    const Policy& policy = client.metadata.lastPolicyOf(kRoot);
    const u32 span = geometry::maxSpan(policy);
    const u32 parity = std::min(geometry::choose(policy, 1).parity, geometry::choose(policy, span).parity);
    const u32 longest_block = geometry::blockLength(geometry::choose(policy, span), span);
    Result<> written = Ok{}; // whether files can be: the smallest that needs disks, and a long one
    for (const u32 length : {1u, span})
        if (const Geometry g = geometry::choose(policy, length); written)
            written = client.services.takes(g, geometry::blockLength(g, length));
    for (const auto& s : map.servers) {
        auto h = hints.find(s.id.value);
        const bool up = h != hints.end() && h->second.up;
        servers_up += up;
        low = low || (up && h->second.low);
        out["servers"].push_back({{"name", s.name},
                                  {"role", roleName(s.role)},
                                  {"address", s.address.text},
                                  {"domain", s.domain},
                                  {"up", up},
                                  {"low", up && h->second.low}, // on room for metadata
                                  {"incarnation", s.incarnation.value}});
        // Of groups, since it started; refused: Busy, before they were looked at.
        if (auto r = facts.requests.find(s.id.value); r != facts.requests.end())
            out["servers"].back()["requests"] = {{"admitted", r->second.admitted},
                                                 {"refused", r->second.refused},
                                                 {"joined", r->second.joined},
                                                 {"waiting", r->second.waiting}};
    }
    for (const auto& [_, d] : client.cluster.services()) {
        if (gone.contains(d.id.value)) continue;
        const bool up = d.up && d.state == registry::DiskState::kUp;
        const bool drained = d.state == registry::DiskState::kDraining && repairs.known && !repairs.referred.contains(d.id.value);
        disks_fine += up || (d.up && drained);
        if (!d.up || d.state == registry::DiskState::kDead) silent.insert(d.domain);
        std::string server;
        for (const auto& row : map.disks)
            if (row.id == d.id) server = nameOf(row.server);
        out["disks"].push_back({{"id", d.id.value},
                                {"server", server},
                                {"state", stateName(d.state)},
                                {"up", up},
                                {"silent", !d.up},
                                {"full", up && d.free < longest_block},
                                {"capacity", d.capacity},
                                {"free", d.free},
                                {"used", d.used},
                                {"incarnation", d.incarnation.value}});
        if (d.state == registry::DiskState::kDraining && repairs.known) out["disks"].back()["drained"] = drained;
    }
    for (const auto& g : map.groups) {
        std::string leader;
        nlohmann::json members = nlohmann::json::array();
        for (const raft::Member& m : g.members) {
            members.push_back(nameOf(m.server));
            if (auto h = hints.find(m.server.value);
                h != hints.end() && h->second.up &&
                std::find(h->second.leads.begin(), h->second.leads.end(), g.id) != h->second.leads.end())
                leader = nameOf(m.server);
        }
        led += !leader.empty();
        const auto f = facts.groups.find(g.id.value);
        std::size_t there = votersThere(map, g, hints);
        for (const raft::Member& m : g.members) // it is up, and its copy is not
            if (f != facts.groups.end() && f->second.down.contains(m.server.value) && there > 0) there--;
        const std::size_t wanted = std::max<std::size_t>(map.replicas, g.members.size());
        whole += there == wanted;
        nlohmann::json one = {{"kind", kindName(g.id)},
                              {"id", numberOf(g.id)},
                              {"leader", leader},
                              {"members", members},
                              {"there", there},
                              {"wanted", wanted},
                              {"learners", g.learners.size()},
                              {"formatted", g.formatted}};
        if (f != facts.groups.end()) {
            one["term"] = f->second.term;
            one["trouble"] = f->second.trouble;
            one["lag"] =
                nlohmann::json::object(); // entries of the log that each member has not applied; null: it does not answer
            for (const raft::Member& m : g.members) {
                auto applied = f->second.applied.find(m.server.value);
                if (applied == f->second.applied.end()) one["lag"][nameOf(m.server)] = nullptr;
                else one["lag"][nameOf(m.server)] = f->second.last - std::min(f->second.last, applied->second);
            }
        } else {
            one["term"] = nullptr; // only servers are told
        }
        out["groups"].push_back(std::move(one));
    }
    if (space)
        out["space"] = {{"capacity", space->capacity},
                        {"free", space->free},
                        {"free_logical", space->free_logical},
                        {"used", space->used},
                        {"files", space->files},
                        {"directories", space->directories},
                        {"bytes", space->bytes},
                        {"past_bytes", space->past_bytes},
                        {"endangered_files", endangered.contents}, // past versions, too
                        {"endangered_spans", endangered.spans},
                        {"unreadable_files", endangered.unreadable},
                        {"endangered_complete", endangered.complete},
                        {"endangered_unjudged", endangered.unjudged}};
    if (space) addWaitingSpace(out["space"], *space, to_be_freed);
    out["repair"] = repairs.known ? repairs.json() : nlohmann::json(); // null: not known
    const bool works = !low && led == map.groups.size() && space.has_value() && silent.size() <= parity && written &&
                       std::ranges::none_of(troubles, &Trouble::fails);
    // Files that only miss a block can be read, and nothing is away: they are counted, and raise no alarm.
    const bool healthy = works && troubles.empty() && endangered.unreadable == 0 && servers_up == map.servers.size() &&
                         disks_fine == map.disks.size() && whole == map.groups.size();
    out["healthy"] = healthy;
    out["degraded"] = works && !healthy;
    out["missing_groups"] = missing_groups;
    out["writable"] = written.has_value();
    out["backup"] = nullptr; // not known
    if (all_led) out["backup"] = co_await askLastBackup(client);
    out["level"] = upgrade.levels ? nlohmann::json(levels.level) : nlohmann::json(); // null: not known
    if (upgrade.levels && levels.under_way) out["upgrade"] = {{"state", levels.headline}, {"waits", levels.waits}};
    out["mounts"] = nlohmann::json::array();
    for (const auto& m : mounts) {
        std::string waiting;
        for (const auto& w : m.waiting) waiting += (waiting.empty() ? "" : "; ") + w.which;
        out["mounts"].push_back(
            {{"name", m.name}, {"point", m.point}, {"transport", m.transport}, {"waiting", waiting}, {"lost", m.lost}});
    }
    out["troubles"] = nlohmann::json::array();
    for (const Trouble& t : troubles) out["troubles"].push_back({{"server", t.server}, {"text", t.text}});
    if (!space) report.why_no_space = space.error().message();
    if (levels.wants_attention) report.upgrade = levels.headline + " `skua admin upgrade` says what to do.";
    report.missed_blocks = endangered.text() + repairs.text();
    if (silent.size() > parity)
        report.missed_blocks += fmt::format(
            "more failure domains are missing ({}) than parity can replace ({}), so some files may be unreadable until disks are "
            "back\n",
            silent.size(), parity);
    for (const std::string& shard : endangered.unjudged)
        report.missed_blocks += "files that miss blocks could not be counted on " + shard + "\n";
    if (!written)
        report.unwritable = fmt::format("{} cannot be written: {}", written.code() == Code::NoSpace ? "long files" : "files",
                                        written.error().detail);
    co_return Ok{};
}

// Of a cluster on this machine, and of mounts: which processes have ended, and the last line of their logs.
void addLocal(const std::string& config, const std::vector<MountPoint>& mounts, StatusReport& report) {
    const LocalCluster cluster = keeperOf(config);
    std::error_code ec;
    report.local = std::filesystem::exists(std::filesystem::path(config).parent_path() / "run", ec);
    for (const auto& name : cluster.names()) {
        if (cluster.pidOf(name)) continue;
        const auto mount = std::ranges::find(mounts, name, &MountPoint::name);
        report.ended.push_back({name, mount == mounts.end() ? std::string() : mount->point, cluster.lastLogLine(name)});
        // The registry notices it after some seconds.
        const bool noticed = std::ranges::none_of(
            report.facts["servers"], [&](const nlohmann::json& s) { return s["name"] == name && s["up"].get<bool>(); });
        if (noticed || !report.facts["healthy"].get<bool>()) continue;
        report.facts["healthy"] = false;
        report.facts["degraded"] = true;
    }
}

void addFolders(client::Process& process, StatusReport& report) {
    const std::map<u32, std::string> folders = diskFolders(process);
    for (nlohmann::json& disk : report.facts["disks"])
        if (const auto at = folders.find(disk["id"].get<u32>()); at != folders.end()) disk["folder"] = at->second;
}

std::string mountsText(const std::string& config, const std::vector<MountPoint>& mounts, bool details) {
    const LocalCluster cluster = keeperOf(config);
    std::string text;
    for (const auto& m : mounts) {
        if (!cluster.running(m.name)) continue;
        if (details)
            text += fmt::format("mount at {}: requests by {}\n", m.point,
                                m.transport == "io_uring" ? "FUSE over io_uring" : "/dev/fuse");
        if (!m.lost.empty()) text += fmt::format("mount at {}: {}\n", m.point, m.lost);
        const auto now = static_cast<u64>(std::time(nullptr));
        for (const auto& w : m.waiting)
            text += fmt::format("programs that use {} have been waiting for {} for {} s: {}\n", m.point, w.what,
                                now - std::min(now, w.since), w.which);
    }
    for (const auto& name : cluster.names())
        if (const auto pid = cluster.pidOf(name); pid && !cluster.running(name))
            text += fmt::format("process {} is ending, pid {}\n", name, *pid);
    return text;
}

} // namespace

void addStatus(Commands& all) {
    struct Options {
        bool json = false, details = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("status", "Says whether the cluster is healthy, and what to do if it is not", "skua status -v", [&all, o] {
        // A group whose leader has just gone is not waited for: that is what is to be told.
        const net::CallerLimits soon{.total_ns = 5 * kSecond};
        auto look = [&](client::Process& process) {
            const std::string& config = process.config().file();
            const std::vector<MountPoint> mounts = mountsOf(keeperOf(config));
            StatusReport report;
            auto done = process.run(status(process.client(), hostFacts(process), troublesOf(process), mounts, report));
            if (!done) return fail(done.error());
            addLocal(config, mounts, report);
            if (o->json || o->details || !report.facts["healthy"].get<bool>()) addFolders(process, report);
            if (o->json) {
                print(report.facts);
            } else {
                print(statusText(report, o->details) + mountsText(config, mounts, o->details));
            }
            return report.facts["healthy"].get<bool>() ? kFine : kFailed;
        };
        return withProcessOrAdvice(all.settings, look, soon);
    });
    f.note(
        "Prints one line if all is well, and otherwise everything that is wrong. Exit code: 0 if the cluster is healthy, else 1, "
        "also if it is only degraded (everything works, but a server, a disk or a copy of metadata is missing).");
    f.flag("-v,--verbose", o->details, "Also prints space, servers, disks, metadata groups and mounts");
    f.flag("--json", o->json, "Print JSON: servers[], disks[], groups[], space");
}

} // namespace skua::cli
