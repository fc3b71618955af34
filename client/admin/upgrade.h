// What is to be said about an upgrade: which server runs which release, what the next level waits for, and what to type next.
// `admin upgrade` and `status` show it. reportUpgrade() is pure; the tasks ask the registry. Design: docs/operating/upgrades.md.
#pragma once

#include <nlohmann/json.hpp>
#include "client/admin/calls.h"

namespace skua::admin {

struct UpgradeFacts {
    registry::ClusterMap map;
    std::optional<registry::GetLevels::Reply> levels; // none: the registry's leader runs release 2, which cannot tell
    std::string registry;                             // the name of that leader; empty: not known
    // How to start a server of a local cluster again; empty: it is not one.
    std::function<std::string(const std::string& server)> restart;
};

struct UpgradeReport {
    u32 level = kOldestLevel;
    bool under_way = false;         // something is left to do, or to wait for
    bool wants_attention = false;   // and that does not come by itself
    std::string headline;           // a sentence
    std::vector<std::string> waits; // for these servers, a sentence each
    std::string next;               // a command, or what to do by hand; empty: nothing
    nlohmann::json servers;         // [{name, address, release, level, format, waits}]
    std::string table;              // the same, a line each
};
UpgradeReport reportUpgrade(const UpgradeFacts& facts);

// None: the registry's leader runs release 2, which does not know levels.
Task<Result<std::optional<registry::GetLevels::Reply>>> levelsOf(Client& client);
// Fills in all facts but `restart`. It waits until a new leader of the registry has heard from the servers.
Task<Result<>> lookAtUpgrade(Client& client, UpgradeFacts& facts);
// Holds the level, or raises it now, and waits for the effect. The client must show the cluster's key. False: the registry has
// refused, because a server does not respond or runs an earlier release. `facts` are those of the last look.
Task<Result<bool>> steerUpgrade(Client& client, bool hold, UpgradeFacts& facts);

} // namespace skua::admin
