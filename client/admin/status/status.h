// Asks the servers how they are, and judges whether the cluster is healthy. What cannot be learnt within a few seconds is
// reported as unknown.
#pragma once

#include <nlohmann/json.hpp>
#include "client/admin/calls.h"
#include "client/space/space.h"

namespace skua::admin {

struct Status {
    nlohmann::json facts;      // what `skua status --json` prints, without what only this machine knows
    std::string why_no_space;  // why `facts` has no "space"; empty: it has
    std::string unwritable;    // "long files cannot be written: ..."; empty: all files can be written
    std::string upgrade;       // a sentence, if an upgrade waits for an administrator; else empty
    std::string shards;        // a sentence, if shards should be added or are being added; else empty
    std::string keys;          // a sentence, if volumes are not protected; else empty
    std::string expiring;      // sentences about keys that expire soon, a line each; may be empty
    std::string missed_blocks; // sentences about files that miss blocks, a line each; may be empty
};
// Blocks, and runs the process's ring. It fails only if the registry does not answer. It shortens the limit of the client's
// requests.
Result<Status> statusOf(client::Process& process);

// The fields that `skua status` and `skua df` share, also of the space that is reserved or waits to be freed.
nlohmann::json spaceJson(const client::FsSpace& space, const client::WaitingSpace& waiting);

} // namespace skua::admin
