#include "client/cli/admin/admin.h"

namespace skua::cli {

namespace {

constexpr u64 kMapNs = 10 * kSecond; // the process has had a map a moment ago

Task<Result<>> startAndWork(Client& client, net::Pool& pool, const KeyedWork& work) {
    CO_TRY_OK(co_await client.start(kMapNs));
    co_return co_await work(client, pool);
}

int exitCodeOf(const Result<>& done) {
    flushOutput();
    // The usual words for a conflict are about files that two clients change.
    if (done.code() == Code::Conflict && !done.error().detail.empty()) return fail(done.error().detail);
    return done ? kFine : fail(done.error());
}

// It needs no client's key, which may be revoked or lost.
int asAdministrator(const Settings& settings, const std::function<Task<Result<>>(client::Process&)>& work) {
    const auto process = admin::connectAsAdministrator(settings.config, printWarning);
    return process ? exitCodeOf((*process)->run(work(**process))) : fail(process.error().detail);
}

} // namespace

int withClusterKey(client::Process& process, const KeyedWork& work) {
    const auto keys = admin::clusterKeyOf(process.config());
    if (!keys) return fail(keys.error().detail);
    net::Pool pool(process.ring(), net::Credentials::server(*keys, admin::kAdministrator));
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

int withClusterKey(const Settings& settings, const KeyedWork& work) {
    return asAdministrator(settings, [&](client::Process& process) { return work(process.client(), process.pool()); });
}

int withKeyList(const Settings& settings, const admin::KeyTask& work) {
    return asAdministrator(settings, [&](client::Process& process) { return admin::workOnKeys(process, work); });
}

Flags& addKeyed(Commands& all, const std::string& name, const std::string& help, const std::string& example, KeyedWork work) {
    return all.add(name, help, example, [&all, work] { return withClusterKey(all.settings, work); });
}

} // namespace skua::cli
