#include "client/admin/troubles.h"
#include <fmt/format.h>
#include "blocks/messages.h"
#include "core/base/descriptors.h"
#include "core/net/keys.h"
#include "core/net/pool.h"
#include "raft/messages.h"

namespace skua::cli {
namespace {

constexpr u64 kFirstLimitNs = kSecond, kSecondLimitNs = 3 * kSecond;
constexpr u64 kBeatingMs = 2000; // a server whose last heartbeat is younger runs

struct Asking {
    client::Process& process;
    net::Transport* servers; // with the cluster key; none: metadata servers are not asked
    std::vector<Trouble>& all;
    std::vector<registry::ServerRow> late{}; // their answers did not come within the limit
};

template <class Request>
Task<> ask(Asking& asking, net::Transport& transport, const registry::ServerRow server, net::Kind kind, u64 limit_ns) {
    net::Message message;
    message.kind = kind;
    message.body = net::encodeRequest(Request{});
    const u64 began = asking.process.ring().now().value;
    auto answer = co_await transport.call(server.address, std::move(message), limit_ns);
    if (!answer && asking.process.ring().now().value >= began + limit_ns / 10 * 9) asking.late.push_back(server);
    typename Request::Reply reply;
    if (!answer || !wire::decode(answer->body, reply)) co_return Ok{};
    for (const std::string& text : reply.troubles) asking.all.push_back({server.name, text, text.starts_with(kNoDescriptors)});
    co_return Ok{};
}

// Returns the servers that did not answer in time although the registry hears from them.
Task<std::vector<registry::ServerRow>> askEach(Asking& asking, std::vector<registry::ServerRow> rows, u64 limit_ns) {
    TaskGroup asked;
    for (const auto& row : rows) {
        if (row.role == registry::ServerRole::kMount) continue;
        if (row.role == registry::ServerRole::kBlocks)
            asked.spawn(ask<blocks::Troubles>(asking, asking.process.pool(), row, net::Kind::kBlocks, limit_ns));
        else if (asking.servers) asked.spawn(ask<raft::HostTroubles>(asking, *asking.servers, row, net::Kind::kHost, limit_ns));
    }
    co_await asked.all();
    std::vector<registry::ServerRow> late = std::exchange(asking.late, {});
    client::Cluster& cluster = asking.process.client().cluster;
    const auto silent = [&](const registry::ServerRow& row) {
        const auto hint = cluster.serverHints().find(row.id.value);
        return hint == cluster.serverHints().end() || hint->second.silent_ms >= kBeatingMs;
    };
    std::erase_if(late, silent);
    if (late.empty()) co_return late;
    const auto fresh = co_await cluster.refresh();
    if (!fresh) late.clear();
    std::erase_if(late, silent);
    co_return late;
}

// A server without descriptors keeps its connection to the registry, but cannot accept the one over which it would say so.
Task<> askAll(Asking& asking, std::vector<registry::ServerRow> rows) {
    rows = co_await askEach(asking, rows, kFirstLimitNs);
    rows = co_await askEach(asking, rows, kSecondLimitNs);
    for (const auto& row : rows)
        asking.all.push_back({row.name,
                              fmt::format("It runs, but does not answer at {}. It may have too many open files and "
                                          "connections, or a firewall is in the way. Its log says more.",
                                          row.address.text),
                              true});
    co_return Ok{};
}

// On one machine one copy is what somebody chose who tries it out.
std::vector<Trouble> onlyCopy(const registry::ClusterMap& map) {
    if (map.local || map.replicas != 1) return {};
    std::string holders;
    for (const auto& row : map.servers)
        if (row.role == registry::ServerRole::kShard) holders += (holders.empty() ? "" : ", ") + row.name;
    return {{"metadata", "there is only one copy of it, on " + holders +
                             ". If a disk of these is lost, files are lost. A cluster that is made with three metadata machines "
                             "keeps three copies"}};
}

} // namespace

std::vector<Trouble> troublesOf(client::Process& process) {
    std::vector<Trouble> all = onlyCopy(process.client().cluster.map());
    const std::vector<registry::ServerRow> rows = process.client().cluster.map().servers;
    const std::string path = process.config().path("cluster_key");
    const auto keys = path.empty() ? Result<net::Keys>(Code::NotFound) : net::Keys::load(path);
    if (!keys) {
        Asking asking{process, nullptr, all};
        (void)process.run(askAll(asking, rows));
        return all;
    }
    net::Pool pool(process.ring(), net::Credentials::server(*keys, "skua status"));
    Asking asking{process, &pool, all};
    (void)process.run(askAll(asking, rows));
    (void)process.run(pool.stop());
    return all;
}

} // namespace skua::cli
