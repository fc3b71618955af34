#include "client/map/cluster.h"

#include <algorithm>
#include "core/base/backoff.h"
#include "core/base/log.h"

namespace skua::client {

namespace {

constexpr u64 kPollLimit = 30 * kSecond; // the registry answers a waiting question earlier
constexpr u64 kCrowdSpreadsOver = 8 * kSecond;
constexpr u64 kHintEvery = 5 * kSecond, kHintUsed = 10 * kSecond, kHintPause = 200 * kMillisecond;

} // namespace

Cluster::Cluster(Clock& clock, net::Transport& transport, std::vector<std::string> registry, Random random)
    : clock_(clock),
      anyMember_(*this, random.next()),
      caller_(clock, transport, *this, ClientId{}, Random(random.next()), {.total_ns = 3 * kSecond, .attempt_ns = 2 * kSecond}),
      poller_(clock, transport, anyMember_, ClientId{}, Random(random.next()), {.total_ns = 1, .attempt_ns = kPollLimit}) {
    for (auto& a : registry) registry_.push_back(net::Address{a});
}

void Cluster::start() {
    if (std::exchange(started_, true)) return;
    tasks_.spawn(follow());
    tasks_.spawn(hint());
}

void Cluster::stop() {
    stop_.set();
    wake_.set();
    arrived_.set();
}

Task<> Cluster::stopped() { (void)co_await tasks_.all(); }

Task<Result<>> Cluster::waitForMap(u64 limit_ns) {
    const u64 end = clock_.now().value + limit_ns;
    while (!known() && !stop_.isSet()) {
        const u64 now = clock_.now().value;
        if (now >= end) {
            std::string tried;
            for (auto& a : registry_) tried += (tried.empty() ? "" : ", ") + a.text;
            co_return Error(Code::Unavailable, "no registry answered at " + tried + "; is the cluster running?");
        }
        auto waiting = arrived_.wait(clock_, end - now);
        (void)co_await waiting;
    }
    if (!known()) co_return Error(Code::Unavailable, "stopping");
    co_return Ok{};
}

Task<Result<>> Cluster::refresh() { return ask({.hints = true, .servers = true}); }

Task<Result<>> Cluster::ask(registry::MapClient::Wish wish) {
    net::GroupCaller& caller = wish.wait ? poller_ : caller_;
    auto reply = co_await maps_.ask(caller, map_, wish);
    if (!reply) {
        suspect(kRegistryGroup);
        co_return reply.error();
    }
    install(std::move(*reply));
    co_return Ok{};
}

void Cluster::setRegistry(const std::vector<std::string>& addresses) {
    std::vector<net::Address> now;
    for (const std::string& a : addresses) now.push_back(net::Address{a});
    if (now == registry_ || now.empty()) return;
    log::info("the registry has moved to={}", addresses.front());
    registry_ = std::move(now);
    moved_ = true;
    suspectMap(); // ask there soon
}

void Cluster::install(registry::MapClient::News reply) {
    moved_ = false;
    if (!reply.map && !reply.hinted) return;
    edition_++;
    if (reply.hinted) asked_ = clock_.now();
    else if (inUse()) suspectMap(); // for the hints of new disks
    // A registry that was made anew by mistake does not know the groups: the map of before leads to them.
    const bool forgets = reply.map && reply.map->cluster == map_.cluster && map_.complete() &&
                         (!reply.map->complete() || reply.map->shards < map_.shards);
    if (reply.map && !forgets && (!known() || reply.map->version > map_.version)) {
        map_ = std::move(*reply.map);
        groups_.clear();
        for (auto& g : map_.groups)
            for (const raft::Member& m : g.members)
                if (const auto* server = registry::rowWithId(map_.servers, m.server))
                    groups_[g.id.value].push_back(server->address);
        // The registry may have moved since to another one of these.
        auto& registries = groups_[kRegistryGroup.value];
        for (auto& s : map_.servers)
            if (s.role == registry::ServerRole::kRegistry && std::ranges::count(registries, s.address) == 0)
                registries.push_back(s.address);
        std::map<u32, Service> now;
        for (auto& d : map_.disks) {
            Service& s = now[d.id.value];
            if (auto old = services_.find(d.id.value); old != services_.end()) s = old->second;
            else s.free = d.capacity;
            s.id = d.id;
            s.server = d.server;
            lastDisk_ = std::max(lastDisk_, d.id);
            s.disk_class = d.disk_class;
            s.capacity = d.capacity;
            s.state = d.state;
            s.incarnation = d.incarnation;
            s.address = {};
            if (const auto* server = registry::rowWithId(map_.servers, d.server)) {
                s.address = server->address;
                s.domain = server->domain.empty() ? server->name : server->domain;
            }
        }
        services_ = std::move(now);
        if (known()) arrived_.set();
    }
    for (const registry::DiskHint& h : maps_.disks())
        if (auto s = services_.find(h.id.value); s != services_.end()) {
            s->second.up = h.up;
            if (h.free != 0 || h.used != 0) {
                s->second.free = h.free;
                s->second.used = h.used;
            }
        }
    if (!reply.servers.empty()) {
        serverHints_.clear();
        for (auto& h : reply.servers) serverHints_[h.id.value] = h;
    }
}

Task<> Cluster::follow() {
    Backoff pauses(100 * kMillisecond, 2 * kSecond);
    u64 not_kept = 0;
    while (!stop_.isSet()) {
        const registry::MapClient::Wish wish{.wait = known(), .hints = !known()};
        const registry::MapVersion before = map_.version;
        const u64 asked = clock_.now().value;
        auto answer = co_await ask(wish);
        if (stop_.isSet()) break;
        // The member has too many waiting clients, or too many to tell of a change. Each comes back after a time of its own.
        not_kept = answer && map_.version == before && clock_.now().value < asked + kSecond ? not_kept + 1 : 0;
        u64 pause = 20 * kMillisecond; // A registry that answers a waiting question at once must not be asked in a tight loop.
        if (wish.wait && (not_kept > 1 || answer.code() == Code::Busy)) pause = kSecond + anyMember_.first % kCrowdSpreadsOver;
        else if (answer) pauses.reset();
        else pause = pauses.next();
        auto waiting = stop_.wait(clock_, pause);
        (void)co_await waiting;
    }
}

Task<> Cluster::hint() {
    while (!stop_.isSet()) {
        auto waiting = wake_.wait(clock_, kHintEvery);
        const bool woken = co_await waiting;
        if (stop_.isSet()) break;
        wake_.reset();
        if (!woken && !inUse()) continue;
        const registry::MapClient::Wish wish{.hints = true};
        (void)co_await ask(wish);
        if (stop_.isSet()) break;
        auto pause = stop_.wait(clock_, kHintPause);
        (void)co_await pause;
    }
}

bool Cluster::inUse() const { return used_.value != 0 && clock_.now().value - used_.value < kHintUsed; }

// Somebody begins to use hints after a pause: those here may be old.
void Cluster::noteUse() {
    if (!inUse() && clock_.now().value - asked_.value > kHintEvery) suspectMap();
    used_ = clock_.now();
}

const Service* Cluster::service(BlockServiceId id) {
    noteUse();
    auto found = services_.find(id.value);
    if (found == services_.end()) {
        suspectMap();
        return nullptr;
    }
    return &found->second;
}

const std::map<u32, Service>& Cluster::services() {
    noteUse();
    return services_;
}

void Cluster::suspectMap() {
    if (started_) wake_.set();
}

std::vector<net::Address> Cluster::membersOf(GroupId group) {
    std::vector<net::Address> members;
    if (auto known = groups_.find(group.value); known != groups_.end()) members = known->second;
    if (group == kRegistryGroup)
        for (auto& a : registry_)
            if (std::ranges::count(members, a) == 0) members.insert(moved_ ? members.begin() : members.end(), a);
    for (auto& [id, hint] : serverHints_)
        if (std::find(hint.leads.begin(), hint.leads.end(), group) != hint.leads.end())
            if (auto at = std::find(members.begin(), members.end(), addressOf(ServerId{id})); at != members.end())
                std::rotate(members.begin(), at, at + 1);
    return members;
}

std::vector<net::Address> Cluster::AnyMember::membersOf(GroupId group) {
    std::vector<net::Address> members = cluster.membersOf(group);
    const auto mapped = cluster.groups_.find(group.value);
    if (cluster.moved_ || mapped == cluster.groups_.end() || mapped->second.empty()) return members;
    const auto own = std::ranges::find(members, mapped->second[first % mapped->second.size()]);
    std::rotate(members.begin(), own, own + 1);
    return members;
}

net::Address Cluster::addressOf(ServerId server) {
    const auto* row = registry::rowWithId(map_.servers, server);
    return row ? row->address : net::Address{};
}

void Cluster::suspect(GroupId group) {
    if (group != kRegistryGroup) suspectMap();
    else if (registryAway && !stop_.isSet()) registryAway();
}

} // namespace skua::client
