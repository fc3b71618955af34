#include "registry/state.h"

#include <algorithm>
#include <set>
#include "core/base/sim_check.h"
#include "core/net/security/rights.h"
#include "registry/ops/apply.h"

namespace skua::registry {

namespace {
template <class T>
constexpr bool kLogged =
    !Among<T, GetMap, GetChanges, GetShards, Check, GetLevels, GetKeys, GetOwnKey, Heartbeat, Announce, Upgrade>;
template <class Op>
constexpr u32 firstLevelOf() {
    if constexpr (requires { Op::kSince; }) return Op::kSince;
    else return kOldestLevel;
}
bool leadersOwn(std::string_view body) { return net::isOneOf<Decide, DropServer, SetLevel, OpenShards, ExpireKeys>(body); }
} // namespace

Meta metaOf(const store::Reader& r) { return Metas::get(r, {}).value_or(Meta{}); }

void putOwnGroup(store::Transaction& rows, std::vector<raft::Member> members) {
    Groups::put(rows, {kRegistryGroup},
                {.id = kRegistryGroup, .members = std::move(members), .learners = {}, .formatted = true, .made = {}});
}

Incarnation nextIncarnation(const store::Reader& rows, Incarnation last) {
    return std::max(Incarnation{last.value + 1}, Raised::get(rows, {}).value_or(RaisedRow{}).least);
}

std::string domainOf(const store::Reader& rows, const DiskRow& disk) {
    auto server = Servers::get(rows, {disk.server});
    return server ? server->domain : std::string();
}

u32 deadDomainsPerHour(const store::Reader& rows, const Meta& meta) {
    if (meta.config.local) {
        const auto& scheme = meta.config.policy.scheme;
        return scheme.empty() ? 1 : std::max<u32>(1, scheme.back().parity);
    }
    std::set<std::string> domains;
    forEach<Servers>(rows, [&](const ServerRow& row) {
        if (row.role == ServerRole::kBlocks) domains.insert(row.domain);
    });
    return std::max<u32>(1, static_cast<u32>(domains.size() / 8));
}

ClusterMap mapOf(const store::Reader& rows, const Meta& meta) {
    ClusterMap map;
    map.cluster = meta.config.cluster;
    map.version = meta.version;
    map.shards = meta.config.shards;
    map.local = meta.config.local;
    map.policy = meta.config.policy;
    map.replicas = meta.config.replicas;
    forEach<Servers>(rows, [&](const ServerRow& row) { map.servers.push_back(row); });
    forEach<Disks>(rows, [&](const StoredDisk& row) {
        if (row.disk.state != DiskState::kRemoved) map.disks.push_back(row.disk);
    });
    forEach<Groups>(rows, [&](const GroupRow& row) {
        if (kindOf(row.id) != GroupKind::kShard || numberOf(row.id) < map.shards) map.groups.push_back(row);
    });
    return map;
}

raft::StateMachine::Class Registry::classify(std::string_view body) const {
    if (net::isOneOf<GetMap, GetChanges, GetShards, GetKeys, GetOwnKey, Check, GetLevels>(body)) return Class::kQuery;
    if (net::isOneOf<Heartbeat, Announce, Upgrade>(body)) return Class::kVolatile;
    Request request;
    return wire::decode(body, request) ? Class::kCommand : Class::kQuery;
}

// A mount neither registers nor has heartbeats.
bool Registry::clientsMayAsk(std::string_view body) const {
    return net::isOneOf<GetMap, GetChanges, GetShards, Check, GetLevels, GetOwnKey>(body) || keys::asksForOwnKey(body);
}

bool Registry::routine(std::string_view body) const { return net::isOneOf<GetMap, GetChanges, GetShards>(body); }

bool Registry::anyMemberAnswers(std::string_view body) const {
    GetChanges get;
    return net::isOneOf<GetChanges>(body) && wire::decode(body.substr(1), get) && get.wait && !get.hints;
}

Result<> Registry::admit(const store::Reader& r, raft::Time now, const raft::Command& c) {
    Request request;
    if (!wire::decode(c.body, request)) return Error(Code::Invalid, "the request does not decode");
    if (leadersOwn(c.body) && !c.own) return Error(Code::NotPermitted, "only a registry's leader decides");
    if (!c.server && !clientsMayAsk(c.body)) return net::needsClusterKey();
    TRY_OK(raft::levelAllows(now, std::visit([]<class Op>(const Op&) { return firstLevelOf<Op>(); }, request)));
    if (std::holds_alternative<AddShards>(request)) return admitShards(r, now.age);
    if (const auto* server = std::get_if<Register>(&request)) memory_.registered[server->name] = now.age;
    if (const auto* replace = std::get_if<ReplaceServer>(&request)) return admitReplacement(r, now.age, *replace);
    return Ok{};
}

void Registry::apply(store::Transaction& t, raft::Time now, const raft::Command& c, raft::Outcome& out) {
    Request request;
    if (!wire::decode(c.body, request)) {
        out.answer = raft::Answer{Code::Invalid, {}};
        return;
    }
    if (leadersOwn(c.body) && !c.own) {
        out.answer = raft::Answer{Code::NotPermitted, {}};
        return;
    }
    Context context{t, now, metaOf(t)};
    const MapVersion version = context.meta.version;
    const ServerId last_server = context.meta.last_server;
    const BlockServiceId last_disk = context.meta.last_disk;
    if (const auto* disk = std::get_if<RegisterDisk>(&request)) memory_.unknown_disk = std::max(memory_.unknown_disk, disk->id);
    out.answer = std::visit(
        [&](const auto& op) -> raft::Answer {
            using Op = std::remove_cvref_t<decltype(op)>;
            if constexpr (kLogged<Op>) {
                auto reply = registry::apply<Op>(context, op);
                // Clients rely on a map never going back, and blocks and groups on no id being given twice.
                SIM_CHECK(context.meta.version >= version);
                SIM_CHECK(context.meta.last_server >= last_server && context.meta.last_disk >= last_disk);
                if (reply) Metas::put(t, {}, context.meta);
                return raft::answerOf(reply);
            } else {
                return {Code::Invalid, {}};
            }
        },
        request);
}

std::optional<raft::Answer> Registry::query(const store::Reader& r, raft::Time now, const raft::Command& c, bool last) {
    Request request;
    if (!wire::decode(c.body, request)) return raft::Answer{Code::Invalid, {}};
    if (std::holds_alternative<Check>(request)) {
        const Result<> allowed = c.limits ? c.limits->needAllVolumes() : Ok{};
        return allowed ? raft::Answer{{}, wire::encode(Check::Reply{problems(r)})} : raft::Answer{allowed.error(), {}};
    }
    if (const auto* get = std::get_if<GetKeys>(&request)) {
        const u64 epoch = metaOf(r).version.epoch;
        if (c.server) return raft::Answer{{}, wire::encode(keys::listSince(r, epoch, get->since))};
        return raft::Answer{{}, wire::encode(ownKeys_.of(r, epoch, get->since.number, c.limits.get()))};
    }
    if (std::holds_alternative<GetOwnKey>(request))
        return raft::Answer{
            {}, wire::encode(GetOwnKey::Reply{c.limits ? std::optional(*c.limits) : std::nullopt, keys::settingsOf(r)})};
    if (std::holds_alternative<GetLevels>(request)) return raft::Answer{{}, wire::encode(memory_.levels.report(r, now.age))};
    if (std::holds_alternative<GetShards>(request)) return raft::answerOf(shards(r, now));
    if (const auto* get = std::get_if<GetChanges>(&request)) return changes(r, now.age, *get, last);
    auto* get = std::get_if<GetMap>(&request);
    if (!get) return raft::Answer{Code::Invalid, {}};
    const Meta meta = metaOf(r);
    const bool newer = get->since < meta.version;
    if (!newer && get->wait && !last) return std::nullopt;
    GetMap::Reply reply;
    if (newer) reply.map = mapOf(r, meta);
    reply.disks = diskHints(r, now.age);
    reply.servers = serverHints(r, now.age);
    return raft::Answer{{}, wire::encode(reply)};
}

std::optional<raft::Answer> Registry::changes(const store::Reader& r, Age now, const GetChanges& get, bool last) {
    const Meta meta = metaOf(r);
    const bool newer = get.since < meta.version;
    // The feed must see the version with which a caller waits. Otherwise the next change would go to it as a whole map.
    if (maps_.map().version != meta.version)
        if (ClusterMap map = mapOf(r, meta); !r.failed()) maps_.update(std::move(map));
    if (!newer && get.wait && !last) return std::nullopt;
    if (get.hints && memory_.hints.due(meta.version, now)) {
        std::vector<DiskHint> disks = diskHints(r, now);
        std::vector<ServerHint> servers = serverHints(r, now);
        if (!r.failed()) memory_.hints.update(meta.version, now, std::move(disks), std::move(servers));
    }
    GetChanges::Reply reply;
    if (newer) maps_.answer(get.since, reply);
    if (get.hints) memory_.hints.answer(*get.hints, get.servers, reply);
    return raft::Answer{{}, wire::encode(reply)};
}

Result<GetShards::Reply> Registry::shards(const store::Reader& r, raft::Time now) const {
    TRY_OK(raft::levelAllows(now, levelFor(Feature::kSummaries)));
    const Meta meta = metaOf(r);
    const raft::GroupSummary* coordinator = memory_.summaries.of(kCoordinatorGroup, now.age);
    return GetShards::Reply{memory_.summaries.inodes(meta.config.shards), wantedShards(r, meta),
                            coordinator ? coordinator->shards : u16{0}};
}

raft::Answer Registry::tell(const store::Reader& r, raft::Time now, const raft::Command& c, raft::Leader& leader) {
    Request request;
    if (!wire::decode(c.body, request)) return {Code::Invalid, {}};
    if (!c.server) return {net::needsClusterKey(), {}};
    if (const auto* beat = std::get_if<Heartbeat>(&request)) return heartbeat(r, now, *beat, leader);
    if (const auto* announce = std::get_if<Announce>(&request))
        return raft::answerOf(memory_.levels.announced(r, *announce, now.age));
    const auto* word = std::get_if<Upgrade>(&request);
    if (!word) return {Code::Invalid, {}};
    const auto due = memory_.levels.told(r, *word, now);
    if (!due) return {due.error(), {}};
    if (*due) leader.propose(net::encodeRequest(**due));
    return {{}, wire::encode(Done{})};
}

raft::Answer Registry::heartbeat(const store::Reader& r, raft::Time now, const Heartbeat& beat, raft::Leader& leader) {
    auto server = Servers::get(r, {beat.server});
    if (!server) return {Error(Code::NotFound, "this server is not registered"), {}};
    // By a registration that a recovery of the registry has lost.
    if (beat.incarnation > server->incarnation) return {Error(Code::NotFound, "this server is not registered so"), {}};
    // By a registration with a registry that was made by mistake, which gave this server another one's number.
    const Incarnation least = Raised::get(r, {}).value_or(RaisedRow{}).least;
    if (beat.incarnation < least && server->incarnation >= least)
        return {Error(Code::NotFound, "this server has not registered since the registry was recovered"), {}};
    if (beat.incarnation != server->incarnation) return {Error(Code::Stale, "a newer process of this name has registered"), {}};
    if (beat.disks.size() > 4096 || beat.leads.size() > 8192 || beat.summaries.size() > 8192 || beat.groups.size() > 64)
        return {Error(Code::TooLarge, "a heartbeat is too large"), {}};
    memory_.levels.beat(beat.server, now.age);
    Heard& heard = memory_.heard[beat.server];
    if (heard.incarnation != beat.incarnation || now.age.value > heard.at.value + kUpWithin) heard.since = now.age;
    heard.at = now.age;
    heard.incarnation = beat.incarnation;
    heard.leads = beat.leads;
    heard.low = beat.low;
    heard.clock = beat.wall;
    heard.clock_here = now.wall;
    for (auto& [_, d] : heard.disks) d.told.up = false; // unless it says so
    for (const DiskHint& told : beat.disks) {
        const auto row = Disks::get(r, {told.id});
        if (!row || row->disk.server != beat.server) continue;
        Beat& d = heard.disks[told.id];
        d.told = told;
        if (told.up) d.up_at = now.age;
    }
    for (const GroupRow& told : beat.groups) noteMembers(r, told, leader);
    for (const raft::GroupSummary& summary : beat.summaries) memory_.summaries.hear(summary, now.age);
    const Meta meta = metaOf(r);
    Heartbeat::Reply reply{.version = meta.version, .keys = keys::versionOf(r, meta.version.epoch)};
    if (server->role == ServerRole::kBlocks && now.has(Feature::kSummaries))
        reply.work = memory_.summaries.work(meta.config.shards, now.age);
    return {{}, wire::encode(reply)};
}

// The registry's rows do not stand in the order of time.
bool Registry::fits(const store::Reader&, Wall, std::string_view) { return true; }

std::vector<DiskHint> Registry::diskHints(const store::Reader& r, Age now) const {
    std::vector<DiskHint> hints;
    forEach<Disks>(r, [&](const StoredDisk& row) {
        DiskHint hint;
        if (auto h = memory_.heard.find(row.disk.server); h != memory_.heard.end())
            if (auto d = h->second.disks.find(row.disk.id); d != h->second.disks.end()) {
                hint = d->second.told;
                hint.up = hint.up && now.value - h->second.at.value <= kUpWithin;
            }
        // A new leader has not heard of everybody yet: who was up is taken to be.
        if (!memory_.heard.contains(row.disk.server) && now.value - startedAt_.value <= kUpWithin)
            hint.up = row.disk.state != DiskState::kDead;
        hint.id = row.disk.id;
        hints.push_back(hint);
    });
    return hints;
}

std::vector<ServerHint> Registry::serverHints(const store::Reader& r, Age now) const {
    std::vector<ServerHint> hints;
    forEach<Servers>(r, [&](const ServerRow& row) {
        ServerHint hint;
        hint.id = row.id;
        hint.silent_ms = ~0ull;
        if (auto h = memory_.heard.find(row.id); h != memory_.heard.end()) {
            hint.silent_ms = (now.value - h->second.at.value) / kMillisecond;
            hint.up = now.value - h->second.at.value <= kUpWithin;
            hint.leads = h->second.leads;
            hint.low = h->second.low;
        }
        hints.push_back(hint);
    });
    return hints;
}

void Registry::started(const store::Reader&, raft::Time now, raft::Leader& leader) {
    stopped();
    memory_.hints = HintFeed(leader.random().next());
    startedAt_ = now.age;
    memory_.levels = Levels(now.age);
}

void Registry::format(store::Transaction& t, raft::Time, std::string_view config) {
    if (RebuiltConfig rebuilt; wire::decode(config, rebuilt) && rebuilt.kind == kRebuilt) return rebuild(t, rebuilt);
    Meta meta;
    if (!wire::decode(config, meta.config)) return;
    meta.version = {1, 1};
    std::vector<raft::Member> members;
    for (const ServerRow& server : meta.config.registries) {
        Servers::put(t, {server.id}, server);
        members.push_back({server.id, server.store});
        meta.last_server = std::max(meta.last_server, server.id);
    }
    if (!members.empty()) putOwnGroup(t, std::move(members));
    meta.config.registries.clear(); // they are rows now
    keys::adopt(t, std::exchange(meta.config.keys, {}));
    Metas::put(t, {}, meta);
}

void Registry::recovered(store::Transaction& t) {
    Meta meta = metaOf(t);
    meta.version = {meta.version.epoch + 1, 1};
    meta.last_server.value += kMostLost;
    meta.last_disk.value += kMostLost;
    keys::suspendAll(t);
    Metas::put(t, {}, meta);
}

// Lost registrations had incarnations that older processes and receipts still name.
void Registry::raiseNumbers(store::Transaction& t) {
    Incarnation highest = Raised::get(t, {}).value_or(RaisedRow{}).least;
    forEach<Servers>(t, [&](const ServerRow& row) { highest = std::max(highest, row.incarnation); });
    forEach<Disks>(t, [&](const StoredDisk& row) { highest = std::max(highest, row.disk.incarnation); });
    Raised::put(t, {}, {Incarnation{highest.value + kMostLost}});
}

} // namespace skua::registry
