// What an operation works with. A Reading sees rows; a Context changes them, on every replica alike, so it
// holds nothing that two replicas could see differently. Values for the length of one call.
#pragma once

#include "core/net/security/keys.h"
#include "raft/state_machine.h"
#include "shard/repair/disks.h"
#include "shard/scans.h"
#include "shard/schema.h"

namespace skua::shard {

inline constexpr u64 kSafeAge = 30 * kMinute; // nothing that was visible is purged earlier, unless space is short
inline constexpr u64 kShortSafeAge = kMinute; // if it is (reclaim.h)
inline constexpr u64 kDefaultRetention = 7 * kDay;
inline constexpr u64 kHoldFor = 30 * kMinute;
inline constexpr u32 kMostBulk = 4'096;           // then the rest waits for the next entry
inline constexpr u64 kAnswerAtMost = 1 * kSecond; // an answer waits for another shard this long

class Crowding;

struct Reading {
    const store::Reader& rows;
    raft::Time now;
    ClientId client;
    bool server = false;
    const ShardConfig& config;
    const net::Keys& keys;
    const Disks* disks = nullptr;        // on a leader; null in apply()
    const net::Limits* limits = nullptr; // of the sender's key
    Crowding* crowding = nullptr;        // for a leader's reads, if there are `disks`

    // To which the sender is confined.
    InodeId volume() const { return limits ? limits->volume : InodeId{}; }
};

struct Context {
    store::Transaction& rows;
    raft::Time now;
    ClientId client{};
    RequestId request{};
    bool server = false, own = false;
    const ShardConfig& config;
    const net::Keys& keys;
    std::vector<raft::LateAnswer>& late;  // answers to earlier requests that this entry brings
    std::optional<OutboxKey> waits_for{}; // the answer is for when this message has been taken
    std::vector<ShardId> sent{};          // shards that got a new outbox row
    bool filed = false;                   // something is to be done later: perhaps earlier than all before
    Wall decided{};                       // in a batch: when the client decided this operation
    bool hurried = false;                 // kShortSafeAge applies
    const net::Limits* limits = nullptr;  // of the sender's key
    u32 bulk = 0; // rows that expiring uploads, growing indexes and deleted snapshots have cost this entry

    // The time that inodes get. Past versions and their retention always use the entry's time.
    Wall stamp() const { return decided == Wall{} ? now.wall : decided; }
    Reading reading() const { return {rows, now, client, server, config, keys, nullptr, limits}; }
};

// Does an inode (or content) live here?
inline bool isHere(const ShardConfig& config, InodeId id) { return id.shard() == config.shard; }
inline bool isHere(const ShardConfig& config, ContentId id) { return id.shard() == config.shard; }

// How many shards the cluster has.
u16 shardCount(const store::Reader& rows, const ShardConfig& config);
inline bool isShard(const Context& ctx, ShardId shard) {
    return shard.value < ctx.config.shards || shard.value < shardCount(ctx.rows, ctx.config);
}

// Invalid: the id is malformed, or another shard owns the content.
Result<> checkIsHere(const ShardConfig& config, ContentId id);

// Refusals that name the object.
Error notHere(InodeId id, ShardId here); // Invalid: the sender computed the wrong shard
Error noInode(InodeId id);               // NotFound
std::string show(InodeId id);            // "directory 12 of shard 3"

} // namespace skua::shard
