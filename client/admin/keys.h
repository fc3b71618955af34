// Administers keys: asks the registry to change its list, and the servers what they know of it (docs/operating/security.md).
// The client and the transport must show the cluster's key.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

// A new cluster reaches its level a few seconds after its start, and this waits for that. NotSupported: it has a lower one.
Task<Result<>> waitForKeyLevel(Client& client);
Task<Result<net::KeyList>> listKeys(Client& client);
// Sends one of the changes of core/cluster/key_messages.h. The registry's own group reaches a level a moment after the cluster.
template <class R>
Task<Result<typename R::Reply>> changeKeys(Client& client, R request) {
    for (int attempt = 1;; attempt++) {
        auto reply = co_await client.metadata.caller.mutate(kRegistryGroup, request);
        if (reply.code() != Code::NotSupported || attempt == 50) co_return reply;
        co_await sleepFor(client.clock, 100 * kMillisecond);
    }
}
Result<net::KeyRow> keyNamed(const net::KeyList& list, const std::string& name);
registry::NewSecret newSecret(const net::Keys& keys);
// Invalid: `keys` lack the generation of this key.
Result<net::Credentials> credentialsOf(const net::Keys& keys, const net::KeyRow& key);

struct ServerKeys {
    std::string name;
    Result<net::AskAboutKeys::Reply> told; // an error: it has not answered, or has not got the wanted list
};
// Asks all servers. Those that run get a few seconds to fetch the wanted list.
Task<std::vector<ServerKeys>> askAboutKeys(Client& client, net::Transport& servers, net::AskAboutKeys ask);
// Of all servers together.
std::set<net::KeyUser> usersOf(const std::vector<ServerKeys>& servers);

// For a registry that was made from this list, or has gone on with it: a line about the keys that it has suspended, or nothing.
std::string noteOnSuspension(const net::KeyList& list);
// A sentence, if the cluster has volumes that unnamed keys can reach; else empty. A client's key is enough for this.
Task<std::string> warningAboutKeys(Client& client, bool secure);

} // namespace skua::admin
