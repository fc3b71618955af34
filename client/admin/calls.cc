#include "client/admin/calls.h"

namespace skua::admin {

namespace {

constexpr u64 kShardsAtOnce = 8;

Task<> withPermit(Semaphore& permits, Task<> work) {
    auto permit = permits.acquire();
    co_await permit;
    co_await std::move(work);
    permits.release();
    co_return Ok{};
}

} // namespace

std::unique_ptr<Connections> connectWithClusterKey(client::Process& process, const std::string& name) {
    const auto keys = net::Keys::load(process.config().path("cluster_key"));
    return keys ? std::make_unique<Connections>(process.ring(), net::Credentials::server(*keys, name)) : nullptr;
}

Error withGroup(GroupId group, const Error& error) { return {error.code, groupName(group) + ": " + client::told(error)}; }

Task<Result<>> GroupQueries::all() {
    co_await running_.all();
    co_return outcome_;
}

Task<> forEachShard(Client& client, const std::function<Task<>(ShardId)>& work) {
    Semaphore permits{kShardsAtOnce};
    TaskGroup shards;
    for (u16 s = 0; s < client.cluster.shards(); s++) shards.spawn(withPermit(permits, work(ShardId{s})));
    co_return co_await shards.all();
}

net::CallerLimits limitRequests(Client& client, u64 total_ns) {
    net::CallerLimits before = client.metadata.caller().limits(), now = before;
    now.total_ns = total_ns;
    client.metadata.caller().setLimits(now);
    return before;
}

} // namespace skua::admin
