// Goes through the past names of a tree, in directories that exist and in removed ones, several at a time.
#pragma once

#include <functional>
#include "client/meta/metadata.h"

namespace skua::client {

struct PastName {
    InodeId dir;
    std::string path;
    shard::PastEntry version;
    Wall previous;      // the end of the version before it; 0: there is none
    bool taken = false; // the name exists now
};

struct PastWalk {
    // Sees the versions of a name, the newest first. The last one for which it says true is visited.
    std::function<bool(const shard::PastEntry& version, bool has_one)> choose;
    // True: go into it, if it is a directory. The first error ends the walk.
    std::function<Task<Result<bool>>(PastName)> visit;
    u64 passed = 0; // free names of which no version was chosen
};
// `path` is the one to use for `dir`.
Task<Result<>> walkPast(Metadata& metadata, InodeId dir, std::string path, PastWalk& walk);

} // namespace skua::client
