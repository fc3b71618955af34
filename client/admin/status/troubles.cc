#include "client/admin/status/troubles.h"
#include <fmt/format.h>
#include <filesystem>
#include "core/base/descriptors.h"
#include "core/data/slow.h"

namespace skua::admin {
namespace {

constexpr u64 kFirstLimitNs = kSecond, kSecondLimitNs = 3 * kSecond;
constexpr u64 kBeatingMs = 2000; // a server whose last heartbeat is younger runs

struct Asking {
    client::Process& process;
    net::Transport* servers; // with the cluster key; none: metadata servers are not asked
    std::vector<Trouble>& all;
    std::vector<registry::ServerRow> late{}; // their answers did not come within the limit
    std::map<std::string, Paces> paces{};    // by block server
};

template <class Request>
Task<> ask(Asking& asking, net::Transport& transport, const registry::ServerRow server, u64 limit_ns) {
    const Request request{};
    const u64 began = asking.process.ring().now().value;
    const auto answer = co_await askServer(transport, server.address, request, limit_ns);
    if (!answer && asking.process.ring().now().value >= began + limit_ns / 10 * 9) asking.late.push_back(server);
    if (!answer) co_return;
    for (const std::string& text : answer->troubles) asking.all.push_back({server.name, text, text.starts_with(kNoDescriptors)});
}

Task<> askForPaces(Asking& asking, const registry::ServerRow server, u64 limit_ns) {
    const blocks::GetPaces request{};
    const auto paces = co_await askServer(asking.process.pool(), server.address, request, limit_ns);
    if (paces) asking.paces[server.name] = *paces;
}

// Returns the servers that did not answer in time although the registry hears from them.
Task<std::vector<registry::ServerRow>> askEach(Asking& asking, std::vector<registry::ServerRow> rows, u64 limit_ns) {
    // Servers would refuse a key of one volume, and log that.
    const bool may_ask = asking.process.client().metadata.root() == kRoot;
    TaskGroup asked;
    for (const auto& row : rows) {
        if (row.role == registry::ServerRole::kMount) continue;
        if (row.role == registry::ServerRole::kBlocks) {
            if (!may_ask) continue;
            asked.spawn(ask<blocks::Troubles>(asking, asking.process.pool(), row, limit_ns));
            asked.spawn(askForPaces(asking, row, limit_ns));
        } else if (asking.servers) {
            asked.spawn(ask<raft::HostTroubles>(asking, *asking.servers, row, limit_ns));
        }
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
    // The disks of a local cluster are folders on one device, and only take turns at being slow.
    if (isLocalCluster(asking.process.config().file())) co_return;
    for (const SlowPart& part : slowParts(asking.paces)) asking.all.push_back({part.server, part.text()});
}

// Clears `address` if a server answers there.
Task<> askForMap(net::Pool& pool, std::string& address) {
    net::GroupRequest question;
    question.group = kRegistryGroup;
    question.body.value = net::encodeRequest(registry::GetMap{});
    net::Message message{net::Kind::kGroup, wire::encode(question), {}};
    const net::Address to{address};
    const auto answer = co_await pool.call(to, std::move(message), kSecond);
    if (answer) address.clear();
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
    const auto servers = connectWithClusterKey(process, "skua status");
    Asking asking{process, servers ? &servers->pool() : nullptr, all};
    (void)process.run(askAll(asking, process.client().cluster.map().servers));
    return all;
}

Task<std::vector<std::string>> silentRegistries(net::Pool& pool, std::vector<std::string> registry) {
    TaskGroup asked;
    for (std::string& address : registry) asked.spawn(askForMap(pool, address));
    co_await asked.all();
    std::erase(registry, "");
    co_return registry;
}

bool isLocalCluster(const std::string& config) {
    std::error_code ec;
    return std::filesystem::exists(std::filesystem::absolute(config, ec).parent_path() / "run", ec);
}

} // namespace skua::admin
