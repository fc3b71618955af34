// What the commands about keys share.
#pragma once

#include "client/admin/keys.h"
#include "client/cli/admin/admin.h"

namespace skua::cli {

struct KeyWork {
    Client& client;
    net::Pool& pool;
    const Config& config;
    net::Keys keys;    // they follow the list's settings
    net::KeyList list; // as it was when the command began
};
// As withClusterKey(), for a cluster that has level 9.
int withKeyList(const Settings& settings, const std::function<Task<Result<>>(KeyWork&)>& work);

// Waits until the servers have this version of the list. The error names those that have not confirmed, after `done`, which says
// what has happened nevertheless.
Task<Result<>> confirmAtServers(KeyWork& work, net::KeyVersion version, std::string done);
// Lines for a shell, which set the variables of the AWS tools to this key.
Result<std::string> s3Variables(const KeyWork& work, const net::KeyRow& key);
// Mode 600. A file that is replaced keeps its owner, and a link to it stays a link.
Result<> replaceSecret(const std::string& path, const std::string& text);

} // namespace skua::cli
