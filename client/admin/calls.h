// How the functions of this folder reach servers: a single process, several groups at once, or every shard.
// Everything here belongs to the thread of the client's clock.
#pragma once

#include <functional>
#include "blocks/messages.h"
#include "client/admin/lookup.h"
#include "client/admin/sentences.h"
#include "client/process.h"

namespace skua::admin {

using client::Client;

// Sends a request to a process, not to a group, and does not repeat it. `R` is one of raft::HostRequest, or a request to a block
// server. The errors are those of net::Transport; Invalid also means that the answer does not decode.
template <class R>
Task<Result<typename R::Reply>> askServer(net::Transport& transport, net::Address to, R request, u64 limit_ns,
                                          u32 level = kOldestLevel) {
    net::Message message;
    message.kind = std::is_constructible_v<raft::HostRequest, R> ? net::Kind::kHost : net::Kind::kBlocks;
    message.body = net::encodeRequest(request);
    message.level = level;
    CO_TRY(const net::Message answer, co_await transport.call(to, std::move(message), limit_ns));
    typename R::Reply reply;
    if (!wire::decode(answer.body, reply)) co_return Error(Code::Invalid, "the answer does not decode");
    co_return reply;
}

// Asks a metadata server about its groups. It answers only if the connection shows the cluster's key.
inline Task<Result<raft::HostStatus::Reply>> hostStatusOf(net::Transport& transport, net::Address to,
                                                          u64 limit_ns = 2 * kSecond) {
    return askServer(transport, std::move(to), raft::HostStatus{}, limit_ns);
}

// Starts a client for a command, with budgets that fit this machine. `warn` hears when it waits for the cluster or for space. The
// detail of an error is a whole message. `limits` are those of metadata requests; `administrator` is as in ProcessOptions.
Result<std::unique_ptr<client::Process>> connect(const std::string& config, const Tell& warn, net::CallerLimits limits = {},
                                                 const std::string& administrator = {});
// The same with the cluster's key. It needs no client's key, which may be revoked or lost.
Result<std::unique_ptr<client::Process>> connectAsAdministrator(const std::string& config, const Tell& warn);
inline constexpr const char* kAdministrator = "skua admin"; // its name in the servers' logs
// Loads the key that the configuration names. The detail of an error is a whole message.
Result<net::Keys> clusterKeyOf(const Config& config);

// A pool of connections for blocking code, usually with the cluster's key. The destructor closes the connections by running the
// ring, so a coroutine must not own this object. The ring outlives it.
class Connections {
public:
    Connections(Ring& ring, net::Credentials credentials) : ring_(ring), pool_(ring, std::move(credentials)) {}
    ~Connections() { (void)runBlocking(ring_, pool_.stop()); }
    net::Pool& pool() { return pool_; }

private:
    Ring& ring_;
    net::Pool pool_;
};
// Null: the process cannot read the cluster's key. Servers log `name` as that of their peer.
std::unique_ptr<Connections> connectWithClusterKey(client::Process& process, const std::string& name);

// The same error, with the group's name in front.
Error withGroup(GroupId group, const Error& error);

// Queries to several groups that run at the same time. Each starts when it is added, and all() must be awaited before the object
// is destroyed. `explain` turns a group's error into the one that all() returns.
class GroupQueries {
public:
    explicit GroupQueries(Client& client, Error (*explain)(GroupId, const Error&) = withGroup, u64 at_once = ~0ull)
        : client_(client), explain_(explain), permits_(at_once) {}

    // Receives a reply as soon as it arrives. An error that it returns counts like one of the query.
    template <class R>
    using Take = std::function<Result<>(typename R::Reply&)>;
    template <class R>
    void add(GroupId group, R request, Take<R> take = nullptr) {
        running_.spawn(query(group, std::move(request), std::move(take)));
    }
    // Waits for all queries, and returns the first error that has occurred.
    Task<Result<>> all();

private:
    template <class R>
    Task<> query(GroupId group, R request, Take<R> take) {
        auto permit = permits_.acquire();
        co_await permit;
        auto reply = co_await client_.metadata.caller.query(group, std::move(request));
        permits_.release();
        const Result<> done = !reply ? explain_(group, reply.error()) : take ? take(*reply) : Ok{};
        if (outcome_) outcome_ = done;
    }

    Client& client_;
    Error (*explain_)(GroupId, const Error&);
    Semaphore permits_;
    Result<> outcome_ = Ok{};
    TaskGroup running_;
};

// Runs a task for every shard, several at once, and waits for all of them. Returns the first error; shards that have not begun by
// then are left out.
using ShardWork = std::function<Task<Result<>>(ShardId)>;
Task<Result<>> forEachShard(Client& client, const ShardWork& work);
// Sends a request without fields to a group.
template <class R>
Task<Result<typename R::Reply>> askGroup(Client& client, GroupId group) {
    return client.metadata.caller.query(group, R{});
}
// Whether the disk is up, by what the registry has said last.
bool responds(client::Cluster& cluster, BlockServiceId disk);
// Limits every later request of the client to a group, including its repeats. Returns the limits that it had before.
net::CallerLimits limitRequests(Client& client, u64 total_ns);

} // namespace skua::admin
