#include "client/local/gateway.h"

#include <unistd.h>
#include "client/admin/key_work.h"

namespace skua::local {

namespace {

constexpr const char* kGatewayKey = "s3";

// The key is squashed to the cluster's owner, who can then change the objects on a mount.
Task<Result<>> gatewayVariables(admin::KeyWork& work, std::string& lines) {
    Result<net::KeyRow> key = admin::keyNamed(work.list, kGatewayKey);
    if (!key || key->ended()) {
        registry::AddKey add;
        add.limits.key = kGatewayKey;
        add.limits.rights = static_cast<u8>(net::Right::kWrite);
        if (::geteuid() != 0) add.limits.squash = {::geteuid(), ::getegid()};
        add.clear = true;
        add.secret = admin::newSecret(work.keys);
        CO_TRY(const registry::ChangedKey changed, co_await admin::changeAndAnnounce(work, add));
        key = changed.key;
    }
    CO_TRY(lines, admin::s3Variables(work, *key));
    co_return Ok{};
}

Result<std::string> makeGatewayKey(const LocalCluster& cluster, const Tell& warn) {
    TRY(const auto process, admin::connectAsAdministrator(cluster.configPath(), warn));
    std::string lines;
    const auto done =
        process->run(admin::workOnKeys(*process, [&](admin::KeyWork& work) { return gatewayVariables(work, lines); }));
    if (!done) return wholeError(done.code(), admin::messageOf(done.error()));
    return lines;
}

} // namespace

Result<std::string> startGateway(const LocalCluster& cluster, const Tell& warn) {
    TRY(const std::string lines, makeGatewayKey(cluster, warn));
    const auto before = cluster.commandOf(kGateway);
    TRY_OK(cluster.serve(before ? LocalProcess{kGateway, *before} : cluster.daemon(kGateway, "skua-s3", {})));
    return lines + "export AWS_ENDPOINT_URL=http://" + cluster.address(kGateway) + "\n";
}

} // namespace skua::local
