#include "registry/watch.h"

#include <algorithm>
#include "core/async/ring.h"
#include "core/base/config.h"
#include "core/net/pool.h"
#include "core/net/security/keys.h"
#include "raft/process/directory.h"
#include "shard/messages.h"

namespace skua::registry {

namespace {

constexpr u64 kLeaderLimit = 1500 * kMillisecond; // for the registry's leader
constexpr u64 kServerLimit = kSecond;             // for all others, asked together
constexpr std::chrono::seconds kFresh{1};

struct Asked {
    net::Pool& pool;
    net::GroupCaller& caller;
    Wall now;
    Seen seen;
};

// Sends a request that has no arguments.
template <class R>
Task<Result<typename R::Reply>> askOne(net::Pool& pool, const ServerRow& server) {
    net::Message message{server.role == ServerRole::kBlocks ? net::Kind::kBlocks : net::Kind::kHost, net::encodeRequest(R{}), {}};
    CO_TRY(const net::Message answer, co_await pool.call(server.address, std::move(message), kServerLimit));
    typename R::Reply reply{};
    if (!wire::decode(answer.body, reply)) co_return Error(Code::Corrupt, "a reply that does not decode");
    co_return reply;
}

Task<> askBlocks(Asked& all, ServerRow server) {
    const auto info = co_await askOne<blocks::Info>(all.pool, server);
    if (!info) co_return;
    for (const blocks::DiskInfo& disk : info->disks) all.seen.infos[disk.service.value] = disk;
    const auto told = co_await askOne<blocks::Troubles>(all.pool, server);
    if (told)
        for (const std::string& text : told->troubles) all.seen.troubles.emplace_back(server.name, text);
    const auto paces = co_await askOne<blocks::GetPaces>(all.pool, server);
    if (paces) all.seen.paces[server.name] = *paces;
}

Task<> askHost(Asked& all, ServerRow server) {
    const auto status = co_await askOne<raft::HostStatus>(all.pool, server);
    if (!status) co_return;
    if (server.role == ServerRole::kShard) all.seen.operations[server.id.value] = status->requests.admitted;
    const auto told = co_await askOne<raft::HostTroubles>(all.pool, server);
    if (told)
        for (const std::string& text : told->troubles) all.seen.troubles.emplace_back(server.name, text);
}

Task<> askShard(Asked& all, ShardId shard) {
    shard::GetRepairs request;
    request.disks = disksToEmpty(all.seen.map);
    const auto reply = co_await all.caller.query(groupOf(shard), std::move(request));
    RepairWork& sum = all.seen.repair;
    if (!reply || reply->referred.size() != sum.referred.size()) {
        sum.known = sum.complete = false;
        co_return;
    }
    sum.spans += reply->spans;
    sum.blocked += reply->blocked;
    sum.unreadable += reply->unreadable;
    sum.spans_per_hour += reply->spans_per_hour;
    sum.bytes_per_s += reply->bytes_per_s;
    sum.complete = sum.complete && reply->complete;
    for (std::size_t i = 0; i < sum.referred.size(); i++) sum.referred[i] |= reply->referred[i];
}

std::map<std::string, u64> secondsLeft(const net::KeyList& list, Wall now) {
    std::map<std::string, u64> left;
    for (const net::KeyRow& key : list.keys)
        if (!key.ended() && key.expires != Wall{}) left[key.name()] = (std::max(key.expires, now).value - now.value) / kSecond;
    return left;
}

Task<Result<>> askAll(Asked& all, raft::Directory& directory) {
    const GetMap request;
    CO_TRY(GetMap::Reply reply, co_await all.caller.query(kRegistryGroup, request));
    if (!reply.map) co_return Error(Code::Unavailable, "the registry has no map");
    directory.install(*reply.map);
    all.seen.map = std::move(*reply.map);
    all.seen.disks = std::move(reply.disks);
    all.seen.servers = std::move(reply.servers);
    all.seen.repair.referred.resize(disksToEmpty(all.seen.map).size());
    net::CallerLimits limits = all.caller.limits();
    limits.total_ns = kServerLimit;
    all.caller.setLimits(limits);
    const backup::GetLastBackup ask_backup;
    const auto last_backup = co_await all.caller.query(kRegistryGroup, ask_backup);
    if (last_backup) all.seen.last_backup = *last_backup;
    const GetKeys ask_keys;
    const auto keys = co_await all.caller.query(kRegistryGroup, ask_keys);
    if (keys) all.seen.key_seconds = secondsLeft(*keys, all.now);
    TaskGroup servers;
    for (const ServerRow& server : all.seen.map.servers) {
        const auto hint = std::ranges::find(all.seen.servers, server.id, &ServerHint::id);
        if (hint == all.seen.servers.end() || !hint->up || server.role == ServerRole::kMount) continue;
        if (server.role == ServerRole::kBlocks) servers.spawn(askBlocks(all, server));
        else servers.spawn(askHost(all, server));
    }
    for (u16 shard = 0; shard < all.seen.map.shards; shard++) servers.spawn(askShard(all, ShardId{shard}));
    co_await servers.all();
    co_return Ok{};
}

} // namespace

Result<Seen> Watch::ask() const {
    TRY(const Config config, Config::find(common_.config));
    TRY(const std::string key, config.clusterKey());
    TRY(const net::Keys keys, net::Keys::load(key));
    std::vector<std::string> registry = common_.registry;
    if (registry.empty())
        if (auto named = config.registry()) registry = std::move(*named);
    TRY(const auto ring, Ring::make());
    net::Pool pool(*ring, net::Credentials::server(keys, name_));
    raft::Directory directory([&] { return registry; });
    directory.install(map_); // the registry may have moved
    net::GroupCaller caller(*ring, pool, directory, ClientId{}, Random(randomFromKernel()), {.total_ns = kLeaderLimit});
    Asked all{pool, caller, ring->wall(), {}};
    const Result<> done = runBlocking(*ring, askAll(all, directory));
    (void)runBlocking(*ring, pool.stop());
    if (!done) return done.error();
    all.seen.at_ms = ring->now().value / kMillisecond;
    return std::move(all.seen);
}

std::string Watch::json() {
    const std::unique_lock alone(asking_, std::try_to_lock); // the others get the last answer: threads are few
    if (!alone) {
        const std::lock_guard lock(mutex_);
        return last_.empty() ? overviewWithoutLeader({}, 0) : last_;
    }
    if (!last_.empty() && std::chrono::steady_clock::now() - lastAt_ < kFresh) return last_; // No other thread changes these.
    const Result<Seen> seen = ask();
    const std::lock_guard lock(mutex_);
    lastAt_ = std::chrono::steady_clock::now();
    metrics_ = clusterMetrics(seen ? &*seen : nullptr);
    if (seen) {
        mapAt_ = lastAt_;
        map_ = seen->map;
        last_ = overview(*seen);
    } else {
        last_ = overviewWithoutLeader(
            map_, static_cast<u64>(std::chrono::duration_cast<std::chrono::seconds>(lastAt_ - mapAt_).count()));
    }
    return last_;
}

std::string Watch::metrics() {
    (void)json(); // asks the servers if the last answer is old
    const std::lock_guard lock(mutex_);
    return metrics_;
}

} // namespace skua::registry
