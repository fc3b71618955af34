// What is to be said about an upgrade: which server runs which release, what the next level waits for, and what to type next.
// Pure; `admin upgrade` and `status` show it. Design: docs/upgrades.md.
#pragma once

#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>
#include "registry/messages.h"

namespace skua::cli {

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

// "9 minutes", "40 seconds".
std::string spanText(u64 ms);

} // namespace skua::cli
