#include "client/cli/admin/admin.h"
#include "core/net/rights.h"

namespace skua::cli {

namespace {

constexpr u64 kMapNs = 10 * kSecond; // the process has had a map a moment ago

Task<Result<>> startAndWork(Client& client, net::Pool& pool, const KeyedWork& work) {
    CO_TRY_OK(co_await client.start(kMapNs));
    co_return co_await work(client, pool);
}

} // namespace

int withClusterKey(client::Process& process, const KeyedWork& work) {
    const std::string path = process.config().path("cluster_key");
    if (path.empty()) return fail(net::needsClusterKey());
    const auto keys = net::Keys::load(path);
    if (!keys) return fail("this needs the cluster's key: " + keys.error().message());
    net::Pool pool(process.ring(), net::Credentials::server(*keys, "skua admin"));
    client::ClientOptions options = process.client().options;
    options.client = ClientId{randomFromKernel() | 1};
    options.seed = randomFromKernel();
    Client client(process.ring(), pool, options);
    const auto done = process.run(startAndWork(client, pool, work));
    client.stop();
    (void)process.run(pool.stop());
    (void)process.run(client.stopped());
    flushOutput();
    // The usual words for a conflict are about files that two clients change.
    if (done.code() == Code::Conflict && !done.error().detail.empty()) return fail(done.error().detail);
    return done ? kFine : fail(done.error());
}

int withClusterKey(const Settings& settings, const KeyedWork& work) {
    return withProcess(settings, [&](client::Process& process) { return withClusterKey(process, work); });
}

Flags& addKeyed(Commands& all, const std::string& name, const std::string& help, const std::string& example, KeyedWork work) {
    return all.add(name, help, example, [&all, work] { return withClusterKey(all.settings, work); });
}

} // namespace skua::cli
