// Writers: the clients that have changed something in a shard lately, in the memory of its leader. Where there are several, new
// directories go to other shards, so that those clients do not wait for one log.
#pragma once

#include <map>
#include "core/base/types.h"

namespace skua::shard {

class Writers {
public:
    static constexpr std::size_t kSeveral = 4;

    void note(ClientId client, Age now) {
        if (client.value == 0) return;
        last_[client] = now;
        if (last_.size() > kMostKnown) forget(now);
    }
    bool several(Age now) {
        if (last_.size() >= kSeveral) forget(now);
        return last_.size() >= kSeveral;
    }

private:
    static constexpr u64 kLately = kSecond;
    static constexpr std::size_t kMostKnown = 1000;
    void forget(Age now) {
        std::erase_if(last_, [&](const auto& one) { return one.second.value + kLately < now.value; });
        if (last_.size() > kMostKnown) last_.clear();
    }
    std::map<ClientId, Age> last_;
};

} // namespace skua::shard
