// Visitors: which directories several clients have used lately, in the memory of the shard's leader. It leases none of those, so
// a directory that mounts share is recalled at most once in kAfterRecall. Safety does not depend on this: what a new leader or an
// overflow forgets costs one more recall.
#pragma once

#include <algorithm>
#include <unordered_map>
#include "core/base/types.h"

namespace skua::shard {

class Visitors {
public:
    static constexpr u64 kLately = 2 * kSecond, kAfterRecall = kMinute;
    static constexpr std::size_t kMostDirectories = 100'000;

    // A request of this client names the directory. All clients without an id count as one.
    void note(ClientId client, InodeId dir, Age now) {
        if (visits_.size() >= kMostDirectories) forget(now);
        Visit& visit = visits_.try_emplace(dir, Visit{client}).first->second;
        if (visit.last != client) visit.sharedUntil = std::max(visit.sharedUntil, visit.lastUntil);
        visit.last = client;
        visit.lastUntil = now.value + kLately;
    }
    void recalled(InodeId dir, Age now) {
        if (visits_.size() >= kMostDirectories) forget(now);
        visits_[dir].sharedUntil = now.value + kAfterRecall;
    }
    // The caller has noted its own request before.
    bool shared(InodeId dir, Age now) const {
        const auto found = visits_.find(dir);
        return found != visits_.end() && now.value < found->second.sharedUntil;
    }

private:
    struct Visit {
        ClientId last;
        u64 lastUntil = 0, sharedUntil = 0; // ages
    };
    void forget(Age now) {
        std::erase_if(visits_,
                      [&](const auto& one) { return std::max(one.second.lastUntil, one.second.sharedUntil) <= now.value; });
        if (visits_.size() > kMostDirectories / 2) visits_.clear();
    }
    std::unordered_map<InodeId, Visit> visits_; // Its order decides nothing.
};

} // namespace skua::shard
