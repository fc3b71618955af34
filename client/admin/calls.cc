#include "client/admin/calls.h"

#include "client/budgets.h"
#include "core/base/machine.h"
#include "core/net/security/rights.h"

namespace skua::admin {

namespace {

constexpr u64 kShardsAtOnce = 8;

Task<> withPermit(Semaphore& permits, Task<Result<>> work, Result<>& outcome) {
    auto permit = permits.acquire();
    co_await permit;
    if (outcome) {
        const Result<> done = co_await std::move(work);
        if (outcome) outcome = done;
    }
    permits.release();
}

} // namespace

Result<std::unique_ptr<client::Process>> connect(const std::string& config, const Tell& warn, net::CallerLimits limits,
                                                 const std::string& administrator) {
    client::ProcessOptions options;
    options.config = config;
    options.administrator = administrator;
    options.client.limits = limits;
    const auto waiting = [warn](const std::string& why) { warn("waiting for the cluster: " + why); };
    options.waiting = waiting;
    client::fitBudgets(options.client, usableMemory());
    auto process = client::Process::make(std::move(options));
    if (process) (*process)->client().spaceWait.tell = waiting;
    if (process.code() != Code::NotFound) return explained(std::move(process));
    const std::string& why = process.error().detail;
    return wholeError(Code::NotFound,
                      why.contains("cluster up") ? why : why + "; `skua cluster up` makes a cluster on this machine");
}

Result<std::unique_ptr<client::Process>> connectAsAdministrator(const std::string& config, const Tell& warn) {
    // Without a cluster, the process says what is missing.
    if (const auto found = Config::find(config); found && found->registry()) TRY_OK(clusterKeyOf(*found));
    return connect(config, warn, {}, kAdministrator);
}

Result<net::Keys> clusterKeyOf(const Config& config) {
    const std::string path = config.path("cluster_key");
    if (path.empty()) return explained<net::Keys>(net::needsClusterKey());
    const auto keys = net::Keys::load(path);
    if (keys) return keys;
    return wholeError(keys.code(), "this needs the cluster's key: " + keys.error().message());
}

std::unique_ptr<Connections> connectWithClusterKey(client::Process& process, const std::string& name) {
    const auto keys = net::Keys::load(process.config().path("cluster_key"));
    return keys ? std::make_unique<Connections>(process.ring(), net::Credentials::server(*keys, name)) : nullptr;
}

Error withGroup(GroupId group, const Error& error) { return {error.code, groupName(group) + ": " + client::told(error)}; }

Task<Result<>> GroupQueries::all() {
    co_await running_.all();
    co_return outcome_;
}

Task<Result<>> forEachShard(Client& client, const ShardWork& work) {
    Result<> outcome = Ok{};
    Semaphore permits{kShardsAtOnce};
    TaskGroup shards;
    for (u16 s = 0; s < client.cluster.shards(); s++) shards.spawn(withPermit(permits, work(ShardId{s}), outcome));
    co_await shards.all();
    co_return outcome;
}

bool responds(client::Cluster& cluster, BlockServiceId disk) {
    const client::Service* service = cluster.service(disk);
    return service && service->up;
}

net::CallerLimits limitRequests(Client& client, u64 total_ns) {
    net::CallerLimits before = client.metadata.caller.limits(), now = before;
    now.total_ns = total_ns;
    client.metadata.caller.setLimits(now);
    return before;
}

} // namespace skua::admin
