// A mount sends the time of a read some seconds after the read. The leader refuses that time if another client has set the
// inode's atime in between. For that, it remembers who did so lately. For earlier reads, any later change of the inode counts.
//
// This compares the clocks of different machines, so calls that are closer together than the clocks agree may swap their order.
#pragma once

#include <unordered_map>
#include "shard/context.h"
#include "shard/messages.h"

namespace skua::shard {

class GivenAccessTimes {
public:
    static constexpr std::size_t kGeneration = 1024; // inodes; the leader remembers two generations

    explicit GivenAccessTimes(Wall leading_since = {}) : completeSince_(leading_since) {}
    // Takes the requests in the order of the log. Conflict: the request brings the time of a read, and is too late.
    Result<> admit(const Reading&, const Request&);

private:
    struct Given {
        Wall at;
        ClientId by;
    };
    void note(InodeId, Given);
    bool givenAfter(const Reading&, InodeId, Wall read) const;

    std::unordered_map<u64, Given> newer_, older_; // by inode
    Wall completeSince_;
};

} // namespace skua::shard
