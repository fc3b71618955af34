// Reservations: ids that shards gave this client to make inodes, contents and blocks with.
//
//   CO_TRY(NewId id, co_await reservations.take(dir.shard()));      or tryTake(): without waiting
//   InodeId inode = id.inode(InodeType::kFile);   ContentId content = id.content();   BlockId b = id.block(content);
//
// A thousand per shard at a time; the next thousand is asked for when half are used. A NewId keeps its
// reservation alive: those in use are extended every 15 minutes, idle ones lapse after an hour. setLife() makes both shorter. One
// NewId gives one inode and one content: a CommitFile names a single reservation, so a new file takes both from the same NewId. A
// later content of the same inode takes another.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include "client/meta/session.h"
#include "core/base/features.h"
#include "core/net/group_caller.h"
#include "shard/messages.h"

namespace skua::client {

// One range; shared by all who use ids of it.
struct Reservation {
    ShardId shard;
    ReservationId id;
    u64 next = 0, end = 0;            // counters
    u32 blocks = 0;                   // the last block number given out
    Monotonic kept;                   // when it was taken, used or extended last
    bool gone = false;                // it ended: nothing written under it can be committed any more, but read back for a day
    u64 first = 0;                    // counter
    shard::GetWriteKey::Reply keys{}; // only if the client's key has limits
    u32 level = 0;                    // of the shard, if it is 12 or more
    bool has(Feature feature) const { return level >= levelFor(feature); }
};

// Blocks that were written under one id, for whom it turns out that nobody commits them (Client::giveUp()).
struct Written {
    std::vector<BlockRef> blocks;
    bool given_up = false;
    bool spare = false; // some were written twice, since a disk was slow
};

struct NewId {
    std::shared_ptr<Reservation> from;
    u64 counter = 0;
    std::shared_ptr<Written> written; // shared by the copies; null: this is no id
    ReservationId reservation() const { return from->id; }
    InodeId inode(InodeType type) const { return InodeId::make(type, counter, from->shard); }
    ContentId content() const { return ContentId::make(counter, from->shard); }
    // A block id never used before, of any content of this shard.
    BlockId block(ContentId of) const { return BlockId{of, from->id, ++from->blocks}; }
};

class Reservations {
public:
    Reservations(Clock& clock, net::GroupCaller& caller) : clock_(clock), caller_(caller) {}
    // Before the first id is taken: how long a reservation lives after its last use, and with it what a client wrote that has
    // died.
    void setLife(u64 seconds);
    void stop();
    Task<> stopped() { return tasks_.all(); }

    Task<Result<NewId>> take(ShardId shard);
    // None: ask take(). Starts to fetch more when half are gone.
    std::optional<NewId> tryTake(ShardId shard);
    // The shard said that it is not ours any more: the next take() asks for a new one.
    void drop(ShardId shard, ReservationId id);
    // The shard will still accept its ids for a while.
    bool lives(ShardId shard, ReservationId id) const;
    // One that somebody holds an id of; null: none.
    std::shared_ptr<Reservation> find(ShardId shard, ReservationId id) const;
    std::shared_ptr<Reservation> find(ContentId content) const;
    // From now on each reservation comes with its keys.
    void wantKeys() { wantsKeys_ = true; }
    Task<Result<>> fetchKeys(std::shared_ptr<Reservation> reservation);

private:
    struct OfShard {
        OfShard(Reservations& owner, ShardId shard);
        Session session;
        std::shared_ptr<Reservation> current, next;
        std::map<ReservationId, std::weak_ptr<Reservation>> all;
        bool asking = false;
        Error last;
    };
    OfShard& at(ShardId shard) { return shards_.try_emplace(shard, *this, shard).first->second; }
    // A reservation that nobody has used for two thirds of its life is not trusted, because it lapses soon.
    bool fresh(const Reservation& r) const { return clock_.now().value - r.kept.value <= life_ / 3 * 2; }
    Task<> fetch(ShardId shard);
    Task<> keep(ShardId shard);

    Clock& clock_;
    net::GroupCaller& caller_;
    u32 seconds_ = 0; // to ask for; 0: an hour
    u64 life_ = kHour;
    bool wantsKeys_ = false;
    std::map<ShardId, OfShard> shards_;
    Event fetched_, stop_;
    TaskGroup tasks_;
};

} // namespace skua::client
