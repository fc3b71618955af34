#include "client/admin/backup/backup.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua::admin {

namespace {

constexpr u64 kLookAgainNs = 250 * kMillisecond;
constexpr u64 kServersStartNs = 10 * kSecond; // servers may have been started just now
constexpr u64 kFormatTakesNs = 3 * kSecond;

struct RegistryServer {
    net::Address address;
    std::string name;
    u64 store = 0;
    bool empty = false;
};
struct RegistryServers {
    std::vector<RegistryServer> found; // those that belong to a registry come first
    std::string silent;                // the address of one that does not answer
    std::size_t members() const { return static_cast<std::size_t>(std::ranges::count(found, false, &RegistryServer::empty)); }
};

Task<RegistryServers> askRegistryServers(net::Pool& pool, std::vector<std::string> addresses) {
    RegistryServers servers;
    for (const std::string& text : addresses) {
        const net::Address address{text};
        const auto status = co_await hostStatusOf(pool, address);
        if (status) servers.found.push_back({address, status->name, status->self.store, status->self.server.value == 0});
        else servers.silent = text;
    }
    std::ranges::sort(servers.found, {}, &RegistryServer::empty);
    co_return servers;
}

Result<registry::RegistryConfig> configInBackup(const std::string& path) {
    TRY(BackupReader reader, BackupReader::open(path));
    for (bool more = true; more;) {
        BackupPart part;
        TRY(more, reader.next(part));
        if (!more || part.group != kRegistryGroup) continue;
        for (const backup::Row& row : part.rows)
            if (const auto config = registry::configInRow(row.key.value, row.value.value)) return *config;
    }
    return Error(Code::Corrupt, path + " lacks the settings of the cluster: use another backup");
}

// A server that belongs to another registry refuses before an empty one is told.
Task<Result<>> formRegistry(net::Pool& pool, RegistryServers servers, registry::RegistryConfig config) {
    std::map<std::string, u64> stores;
    for (const RegistryServer& server : servers.found)
        if (!stores.emplace(server.name, server.store).second)
            co_return Error(Code::Invalid,
                            fmt::format("two registry servers are called {}; give each its own name", server.name));
    config.awaits_restore = true;
    const raft::Format format = registry::formatOfRegistry(std::move(config), stores);
    const raft::HostStatus probe;
    for (const RegistryServer& server : servers.found) // an earlier release would take the request, and not understand it
        CO_TRY_OK(co_await askServer(pool, server.address, probe, 10 * kSecond, kLevel));
    for (const RegistryServer& server : servers.found) {
        const auto done = co_await askServer(pool, server.address, format, 10 * kSecond);
        if (done) continue;
        if (done.code() == Code::Exists)
            co_return Error(Code::Exists,
                            fmt::format("{} at {} still has the data of a registry. Use `skua admin recover-group`, which "
                                        "loses less, or move its folder away and restart it",
                                        server.name, server.address.text));
        co_return Error(done.code(), fmt::format("{} has not joined the new registry ({}); run this command again", server.name,
                                                 client::told(done.error())));
    }
    co_return Ok{};
}

} // namespace

Task<Result<>> makeRegistryIfMissing(Clock& clock, net::Pool& pool, std::vector<std::string> addresses, std::string path,
                                     ClusterId cluster) {
    // Servers that run with --format make a registry by themselves. Two different ones must never begin, so they come first.
    const u64 precedence = (addresses.size() - 1) * registry::kFormatPrecedence + kFormatTakesNs;
    const Monotonic begun = clock.now();
    std::optional<Monotonic> complete_since;
    RegistryServers servers;
    while (!complete_since || clock.now().value < complete_since->value + precedence) {
        servers = co_await askRegistryServers(pool, addresses);
        if (2 * servers.members() > addresses.size()) co_return Ok{};
        if (servers.found.empty() && clock.now().value > begun.value + kServersStartNs) co_return Ok{};
        if (!servers.silent.empty()) {
            complete_since.reset();
            if (!servers.found.empty() && clock.now().value > begun.value + kServersStartNs)
                co_return Error(Code::Unavailable,
                                fmt::format("the registry server at {} does not answer. Start it, or remove it from "
                                            "`registry` in skua.conf on all machines",
                                            servers.silent));
        } else if (!complete_since) {
            complete_since = clock.now();
        }
        co_await sleepFor(clock, kLookAgainNs);
    }
    CO_TRY(registry::RegistryConfig config, configInBackup(path));
    if (config.cluster != cluster)
        co_return Error(Code::Invalid, fmt::format("the backup is of cluster {}, and this machine's cluster.key of {}: use the "
                                                   "cluster.key of the lost cluster",
                                                   toHex(config.cluster.value), toHex(cluster.value)));
    co_return co_await formRegistry(pool, std::move(servers), std::move(config));
}

} // namespace skua::admin
