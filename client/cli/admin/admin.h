// What the `admin` commands share. They parse and print; client/admin does the work.
#pragma once

#include "client/admin/calls.h"
#include "client/cli/command.h"

namespace skua::cli {

// Runs `work` with a client and connections that show the cluster's key, which everything that changes the cluster needs
// (core/net/security/rights.h). skua.conf of a local cluster names the key. Errors are printed.
using KeyedWork = std::function<Task<Result<>>(Client&, net::Pool&)>;
int withClusterKey(client::Process& process, const KeyedWork& work);
int withClusterKey(const Settings& settings, const KeyedWork& work);
// The same with the whole process. It needs no client's key, which may be revoked or lost.
int asAdministrator(const Settings& settings, const std::function<Task<Result<>>(client::Process&)>& work);
// Adds a command that does nothing but that.
Flags& addKeyed(Commands& all, const std::string& name, const std::string& help, const std::string& example, KeyedWork work);

// Returns the exit code of a command that passes errors up, and prints its error.
inline int exitCode(const Result<int>& done) { return done ? *done : fail(done.error()); }

// Removes the disks that admin::disksNamed() finds, unless a file needs one of them. Returns the exit code.
int removeDisks(client::Process& process, const std::string& text);

void addAdminBackup(Commands& all);
void addAdminClusterKey(Commands& all);
void addAdminDisks(Commands& all);
void addAdminKey(Commands& all);
void addAdminKeyList(Commands& all);
void addAdminLeaders(Commands& all);
void addAdminRebuild(Commands& all);
void addAdminRecover(Commands& all);
void addAdminRestore(Commands& all);
void addAdminScrub(Commands& all);
void addAdminSecure(Commands& all);
void addAdminShards(Commands& all);
void addAdminUpgrade(Commands& all);

} // namespace skua::cli
