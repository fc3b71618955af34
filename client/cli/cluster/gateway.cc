#include "client/cli/cluster/gateway.h"

#include <unistd.h>
#include "client/cli/admin/key_work.h"

namespace skua::cli {

namespace {

constexpr const char* kGatewayKey = "s3";

// The key is squashed to the cluster's owner, who can then change the objects on a mount.
Task<Result<>> gatewayVariables(KeyWork& work, std::string& lines) {
    Result<net::KeyRow> key = admin::keyNamed(work.list, kGatewayKey);
    if (!key || key->ended()) {
        registry::AddKey add;
        add.limits.key = kGatewayKey;
        add.limits.rights = static_cast<u8>(net::Right::kWrite);
        if (::geteuid() != 0) add.limits.squash = {::geteuid(), ::getegid()};
        add.clear = true;
        add.secret = admin::newSecret(work.keys);
        CO_TRY(const registry::ChangedKey changed, co_await admin::changeKeys(work.client, add));
        const net::AskAboutKeys ask{changed.version};
        (void)co_await admin::askAboutKeys(work.client, work.pool, ask);
        key = changed.key;
    }
    CO_TRY(lines, s3Variables(work, *key));
    co_return Ok{};
}

Result<> serveGateway(LocalCluster& cluster) {
    Result<std::vector<std::string>> command = cluster.commandOf(kGateway);
    if (!command)
        command = std::vector<std::string>{"skua-s3",
                                           "--config",
                                           cluster.configPath(),
                                           "--listen",
                                           "127.0.0.1:0",
                                           "--log",
                                           cluster.logPath(kGateway),
                                           "--address-file",
                                           cluster.addressPath(kGateway)};
    TRY_OK(cluster.serve({kGateway, *command}));
    return Ok{};
}

} // namespace

std::optional<std::string> startGateway(LocalCluster& cluster) {
    std::string lines;
    if (withKeyList({cluster.configPath()}, [&](KeyWork& work) { return gatewayVariables(work, lines); }) != kFine)
        return std::nullopt;
    if (const Result<> served = serveGateway(cluster); !served) {
        (void)fail(served.error().detail);
        return std::nullopt;
    }
    return lines + "export AWS_ENDPOINT_URL=http://" + cluster.address(kGateway) + "\n";
}

} // namespace skua::cli
