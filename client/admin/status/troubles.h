// What servers report to be wrong with themselves, which of them are slow, and whether metadata has one copy only, for `skua
// status`.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

struct Trouble {
    std::string server; // "blocks-0"; "metadata" of all of it
    std::string text;   // whole sentences
    bool fails = false; // requests to the server fail although it counts as up
};

// Asks all servers of the map at once, for a second. Those that do not answer although they send heartbeats get three more, and
// then their silence is the trouble. Metadata servers answer only those who have the cluster key.
std::vector<Trouble> troublesOf(client::Process& process);

// Returns those of the registry's addresses at which no server answers within a second.
Task<std::vector<std::string>> silentRegistries(net::Pool& pool, std::vector<std::string> registry);

// Whether `skua cluster up` has written this configuration file.
bool isLocalCluster(const std::string& config);

} // namespace skua::admin
