// Watches: hears within milliseconds when other clients change what this client has looked at (shard/watchers.h).
//
// There is one long poll for each shard that this client has used in the last minute; an idle client sends nothing.
// A notice can overtake the answer to an earlier request, which then puts old attributes into the cache. So the listener hears
// each notice twice: at once, and again when all requests that were under way have been answered.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>
#include "core/async/sync.h"
#include "core/net/group_caller.h"
#include "shard/messages.h"

namespace skua::client {

class Watches {
public:
    struct Listener {
        std::function<void(const shard::Notice&)> changed;
        std::function<void(ShardId)> missed; // anything in this shard may have changed
    };
    Watches(Clock& clock, net::GroupCaller& caller, std::function<void(InodeId)> recalled)
        : clock_(clock), caller_(caller), recalled_(std::move(recalled)) {}
    void start(Listener listener);
    void stop(); // the listener hears nothing afterwards
    Task<> stopped() { return tasks_.all(); }

    // Lives as long as a request to a shard is under way.
    class Asking {
    public:
        Asking(Watches& watches, ShardId shard);
        ~Asking();
        Asking(const Asking&) = delete;

    private:
        std::set<u64>* underWay_ = nullptr;
        u64 number_ = 0;
    };
    // The shard has answered the last poll in time.
    bool alive(ShardId shard) const;
    // Passes notices on as if the shard had sent them.
    void tell(ShardId shard, const std::vector<shard::Notice>& notices, bool gap);

private:
    struct News {
        std::set<shard::Notice> notices;
        bool gap = false;
    };
    struct OfShard {
        Monotonic used, aliveUntil;
        bool polling = false, repeating = false;
        std::set<u64> underWay;
        News toRepeat;
    };
    Task<> poll(ShardId shard);
    Task<> repeat(ShardId shard);
    Task<> pause(u64 ns);
    void deliver(ShardId shard, const News& news);

    Clock& clock_;
    net::GroupCaller& caller_;
    std::function<void(InodeId)> recalled_;
    Listener listener_;
    std::map<ShardId, OfShard> shards_;
    u64 requests_ = 0;
    bool started_ = false;
    Event stop_;
    TaskGroup tasks_;
};

} // namespace skua::client
