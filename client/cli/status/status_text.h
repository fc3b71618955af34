// What `skua status` prints: one line if all is well; otherwise everything that is wrong, each with what to do. Pure.
#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

namespace skua::cli {

struct StatusReport {
    nlohmann::json facts;      // what `skua status --json` prints
    std::string why_no_space;  // why `facts` has no "space"; empty: it has
    std::string unwritable;    // "long files cannot be written: ..."; empty: all files can be written
    std::string upgrade;       // a sentence, if an upgrade waits for an administrator; else empty
    std::string missed_blocks; // sentences about files that miss blocks, a line each; may be empty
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

// Where nobody can tell how the cluster is: what to do on which machine. `silent`: those of the registry's addresses that do not
// answer.
std::string notWorkingText(const std::vector<std::string>& registry, const std::vector<std::string>& silent);

} // namespace skua::cli
