// DirectoryChecks: whether the directory in which a program makes a name is still the one that its path refers to.
//
// The kernel uses the names of directories for a moment without asking (caches.h). Meanwhile another client may have removed or
// renamed the directory, and made a new one. Stale (ESTALE) makes the kernel look the path up again and repeat the request, once.
// If the repeated request names the same directory, the program means that one: it is its working directory, for example.
//
// A check asks the servers only the first time, and while notices from other clients' changes arrive.
#pragma once

#include <map>
#include "fuse/cache/names.h"

namespace skua::fuse {

class DirectoryChecks {
public:
    explicit DirectoryChecks(Mount& mount);

    // Before `name` is made in `dir`. Stale: the kernel must look again. NotFound: the directory was removed.
    Task<Result<>> before(NodePtr dir, pid_t caller, std::string name);
    // After the servers have refused the name. Returns Stale if that may be why, otherwise `error`.
    Task<Error> explain(NodePtr dir, pid_t caller, std::string name, Error error);

private:
    enum class State : u8 { kInPlace, kMoved, kRemoved };
    struct LastNotice {
        u64 tick = 0, seenAt = 0;
    };
    bool quietSince(ShardId shard, u64 time);
    bool reachedByName(const Node& dir);
    Task<> confirmName(NodePtr dir, bool& moved);
    Task<State> stateOf(NodePtr dir);

    Mount& mount_;
    Repeats repeats_;
    std::map<ShardId, LastNotice> notices_;
};

} // namespace skua::fuse
