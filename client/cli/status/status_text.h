// What `skua status` prints: one line if all is well; otherwise everything that is wrong, each with what to do. Pure.
#pragma once

#include "client/admin/status/status.h"

namespace skua::cli {

struct StatusReport : admin::Status {
    struct Ended {
        std::string name;
        std::string point;     // of a mount; else empty
        std::string last_line; // of its log
    };
    bool local = false;       // a cluster on this machine: `skua cluster` starts its servers
    std::vector<Ended> ended; // processes of a local cluster that have ended
};

// `details`: also what is well: space, servers, disks, groups.
std::string statusText(const StatusReport& report, bool details);

// One line for each kind of space that is reserved or waits to be freed, of an object from admin::spaceJson().
std::string waitingSpaceText(const nlohmann::json& space);

// Where nobody can tell how the cluster is: what to do on which machine. `silent`: those of the registry's addresses that do not
// answer.
std::string notWorkingText(const std::vector<std::string>& registry, const std::vector<std::string>& silent);

} // namespace skua::cli
