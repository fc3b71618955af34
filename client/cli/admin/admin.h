// What the `admin` commands share. They parse and print; client/admin does the work.
#pragma once

#include "client/admin/key_work.h"
#include "client/cli/command.h"

namespace skua::cli {

// Runs `work` with a client and connections that show the cluster's key, which everything that changes the cluster needs
// (core/net/security/rights.h). skua.conf of a local cluster names the key. Errors are printed.
using KeyedWork = std::function<Task<Result<>>(Client&, net::Pool&)>;
int withClusterKey(client::Process& process, const KeyedWork& work);
int withClusterKey(const Settings& settings, const KeyedWork& work);
// Adds a command that does nothing but that.
Flags& addKeyed(Commands& all, const std::string& name, const std::string& help, const std::string& example, KeyedWork work);
// As withClusterKey(), with the list of keys, for a cluster that has level 9.
using admin::KeyWork;
int withKeyList(const Settings& settings, const admin::KeyTask& work);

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
