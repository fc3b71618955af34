// Watches: hears within milliseconds when other clients change what this client has looked at (shard/sharing/watchers.h).
//
// There is one long poll for each shard that this client has used in the last minute, or in which it has locks; an idle client
// sends nothing. A notice can overtake the answer to an earlier request, which then puts old attributes into the cache. So the
// listener hears each notice twice: at once, and again when all requests that were under way have been answered.
//
// A shard remembers what a client looks at only from its first poll on. Requests wait for the answer to that poll, because
// otherwise the client would have to drop what they bring.
#pragma once

#include <functional>
#include <map>
#include <memory>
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
        std::function<void(ShardId)> missed;                     // anything in this shard may have changed
        std::function<void(InodeId, u64 question)> lockWanted{}; // shard/sharing/lock_questions.h; may be null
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
    // While an Asking lives: the request should await begun() before it is sent. That waits at most a quarter of a second.
    bool beginning(ShardId shard) const;
    Task<> begun(ShardId shard);
    // The watch of this shard goes on until release() has been called as often as keep().
    void keep(ShardId shard);
    void release(ShardId shard) { shards_[shard].kept--; }
    // Afterwards the listener has heard of every change that was committed before this call. It hears that it has missed the
    // notices of a shard that does not answer within a second. Servers of earlier releases cannot be asked.
    Task<> catchUp();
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
        std::optional<Monotonic> beginsBy; // The first poll is under way, and requests wait for it until then.
        bool unwatched = false;            // A request has not waited for it.
        bool polling = false, repeating = false, polledBefore = false;
        std::set<u64> underWay;
        News toRepeat, beingRepeated;
        u64 cursor = 0; // the listener has heard everything up to it
        u64 gaps = 0, kept = 0;
        bool usedSinceGap = false;
        Event heard, hurry; // pulsed: a poll has been answered; the next one must not wait
    };
    Task<> poll(ShardId shard);
    void hear(ShardId shard, const shard::Watch::Reply& reply);
    Task<> repeat(ShardId shard);
    Task<> catchUpWith(ShardId shard);
    Task<bool> hearPending(ShardId shard, u64 until);
    struct Peek;
    Task<> peek(ShardId shard, std::shared_ptr<Peek> into);
    bool passOn(const shard::Notice& notice);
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
