// Starts the servers that /etc/skua/server.env describes: by systemd, or as children of this process.
//
// Blocking calls. With a user `skua`, servers run as that one; else as the caller.
#pragma once

#include <string>
#include <vector>
#include "client/admin/sentences.h"
#include "client/host/programs.h"
#include "client/setup/server_env.h"
#include "core/base/result.h"

namespace skua::setup {

// Gives a file, or a folder with all that is in it, to the servers' user. Unless it is `fresh`, a folder that belongs to that
// user already is left as it is.
Result<> giveToServers(const std::string& path, bool fresh = false);

// "skua-shard --config /etc/skua/skua.conf --name shard-node1 ...", as the units have it.
Result<host::Command> commandLine(const ServerEnv& env, Service service);
// Runs a program to its end. The Error has what it wrote to stderr.
Result<> runChecked(const host::Command& command);

bool systemdRuns();
// Now and at every boot; those of `changed` are restarted.
Result<> startUnits(const std::vector<Service>& runs, const std::vector<Service>& changed);
// Waits for up to 20 seconds until each listens at its address. The Error names the first that does not.
Result<> waitListening(const ServerEnv& env, const std::vector<Service>& services);

// Runs them until SIGTERM or SIGINT, which they are told, too. One that ends earlier is started again after a moment, and
// `tell` hears of it. False: one could not be started.
bool runInForeground(const ServerEnv& env, const std::vector<Service>& services, const admin::Tell& tell);

} // namespace skua::setup
