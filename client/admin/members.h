// Replaces and retires metadata servers while clients work. Servers are named as serverNamed() takes them.
// The functions that wait give up after ten minutes with Unavailable; the registry continues without them.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

struct Replacement {
    std::string leaving, successor; // their names
    bool shared = false;            // they had a group in common, which went to another server
};
// Moves the groups of a server, and returns when the last one has moved. The client must show the cluster's key.
Task<Result<Replacement>> replaceServer(Client& client, std::string name, std::string with);
// A running server of the same kind that shares no group with `leaving`. If enough servers stay, any of them will do,
// because the registry moves the shared groups to the others.
Result<std::string> successorOf(client::Cluster& cluster, const registry::ServerRow& leaving);

// Returns the id of the server's store, if the server has ended and each of its groups has a leader and a majority without it.
Task<Result<u64>> dispensableStore(Client& client, std::string name);
// Waits until a server that was made anew under its name has taken its own place again.
Task<Result<>> waitRejoined(Client& client, std::string name, u64 old_store);

} // namespace skua::admin
