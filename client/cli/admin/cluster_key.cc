#include "client/cli/admin/admin.h"
#include "core/net/security/rights.h"

namespace skua::cli {

namespace {

constexpr const char* kName = "skua admin"; // in the servers' logs
constexpr u64 kMapNs = 10 * kSecond;        // the process has had a map a moment ago

Task<Result<>> startAndWork(Client& client, net::Pool& pool, const KeyedWork& work) {
    CO_TRY_OK(co_await client.start(kMapNs));
    co_return co_await work(client, pool);
}

Result<net::Keys> clusterKeyOf(const Config& config) {
    const std::string path = config.path("cluster_key");
    const auto keys = path.empty() ? net::needsClusterKey() : net::Keys::load(path);
    if (keys) return keys;
    Error why(keys.code());
    why.detail = path.empty() ? told(keys.error()) : "this needs the cluster's key: " + keys.error().message();
    return why;
}

int exitCodeOf(const Result<>& done) {
    flushOutput();
    // The usual words for a conflict are about files that two clients change.
    if (done.code() == Code::Conflict && !done.error().detail.empty()) return fail(done.error().detail);
    return done ? kFine : fail(done.error());
}

} // namespace

int withClusterKey(client::Process& process, const KeyedWork& work) {
    const auto keys = clusterKeyOf(process.config());
    if (!keys) return fail(keys.error().detail);
    net::Pool pool(process.ring(), net::Credentials::server(*keys, kName));
    client::ClientOptions options = process.client().options;
    options.client = ClientId{randomFromKernel() | 1};
    options.seed = randomFromKernel();
    Client client(process.ring(), pool, options);
    const auto done = process.run(startAndWork(client, pool, work));
    client.stop();
    (void)process.run(pool.stop());
    (void)process.run(client.stopped());
    return exitCodeOf(done);
}

int asAdministrator(const Settings& settings, const std::function<Task<Result<>>(client::Process&)>& work) {
    // Without a cluster, the process says what is missing.
    if (const auto config = Config::find(settings.config); config && config->registry())
        if (const auto keys = clusterKeyOf(*config); !keys) return fail(keys.error().detail);
    return withProcess(settings, [&](client::Process& process) { return exitCodeOf(process.run(work(process))); }, {}, kName);
}

int withClusterKey(const Settings& settings, const KeyedWork& work) {
    return asAdministrator(settings, [&](client::Process& process) { return work(process.client(), process.pool()); });
}

Flags& addKeyed(Commands& all, const std::string& name, const std::string& help, const std::string& example, KeyedWork work) {
    return all.add(name, help, example, [&all, work] { return withClusterKey(all.settings, work); });
}

} // namespace skua::cli
