// What the commands about keys share: the list of keys, and the steps that make a change of it known to servers and clients.
#pragma once

#include "client/admin/keys.h"

namespace skua::admin {

struct KeyWork {
    Client& client;
    net::Pool& pool;
    const Config& config;
    net::Keys keys;    // they follow the list's settings
    net::KeyList list; // as it was when the command began
};
// Fetches the list of a cluster that has level 9, and runs `work`. The process must show the cluster's key.
using KeyTask = std::function<Task<Result<>>(KeyWork&)>;
Task<Result<>> workOnKeys(client::Process& process, KeyTask work);

// Makes a change, and gives the servers that run a few seconds to fetch it. The others hear of it when they start.
template <class R>
Task<Result<typename R::Reply>> changeAndAnnounce(KeyWork& work, R request) {
    CO_TRY(const auto reply, co_await changeKeys(work.client, request));
    const net::AskAboutKeys ask{reply.version};
    (void)co_await askAboutKeys(work.client, work.pool, ask);
    co_return reply;
}
// Waits until the servers have this version of the list. The error names those that have not confirmed, after `done`, which says
// what has happened nevertheless.
Task<Result<>> confirmAtServers(KeyWork& work, net::KeyVersion version, std::string done);
// Lines for a shell, which set the variables of the AWS tools to this key.
Result<std::string> s3Variables(const KeyWork& work, const net::KeyRow& key);
// Mode 600. A file that is replaced keeps its owner, and a link to it stays a link.
Result<> replaceSecret(const std::string& path, const std::string& text);

} // namespace skua::admin
