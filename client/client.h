// Client: the parts of the client library in one place, over any Clock and Transport.
//
//   Client client(clock, pool, options);
//   CO_TRY_OK(co_await client.start(30 * kSecond));
//   ... files.h, writer.h, reader.h, edit.h ...
//   client.stop();  (void)co_await pool.stop();  (void)co_await client.stopped();
//
// One per thread; belongs to the clock's thread. Runs in the simulator as in production: whoever needs
// a ring, sockets and a configuration file takes process.h.
#pragma once

#include <string>
#include <vector>
#include "client/data/computed_blocks.h"
#include "client/data/folds.h"
#include "client/map/cluster.h"
#include "client/map/services.h"
#include "client/meta/metadata.h"
#include "client/meta/shard_keys.h"
#include "client/space/claims.h"
#include "client/space/space_wait.h"

namespace skua {
class Loops;
class Offload;
} // namespace skua

namespace skua::client {

inline constexpr std::size_t kPooledBlock = 4u << 20;

struct ClientOptions {
    std::vector<std::string> registry; // addresses to begin with
    ClientId client;                   // never 0; drawn anew for every process
    u64 seed = 1;
    net::CallerLimits limits;           // of metadata; a mount sets total_ns 0
    u64 span_budget = 160u << 20;       // bytes of spans being written, beyond one per writer
    u64 span_budget_more = 96u << 20;   // on top, where the disks need a wider window (Transfers::window)
    u64 read_ahead_budget = 256u << 20; // bytes of read-ahead of all readers together; one reader gets half at most
    Services::Patience patience;        // with block services that are away
    u64 space_wait_ns = ~0ull;          // shortens the wait for space (space_wait.h)
    u64 reservation_s = 0;              // Reservations::setLife()
};

// Counts what is in memory; never waits.
class Budget {
public:
    explicit Budget(u64 bytes) : free_(static_cast<i64>(bytes)) {}
    bool tryTake(u64 bytes, u64 overdraft = 0) {
        if (free_ + static_cast<i64>(overdraft) < static_cast<i64>(bytes)) return false;
        free_ -= static_cast<i64>(bytes);
        return true;
    }
    void take(u64 bytes) { free_ -= static_cast<i64>(bytes); } // may overdraw
    void give(u64 bytes) { free_ += static_cast<i64>(bytes); }
    bool has(u64 bytes) const { return free_ >= static_cast<i64>(bytes); }

private:
    i64 free_;
};

class Client {
public:
    Client(Clock& clock, net::Transport& transport, ClientOptions options);
    Client(const Client&) = delete;

    // Fetches the first map and starts what runs in the background.
    Task<Result<>> start(u64 limit_ns);
    // For a named key, after start() and before anything else: asks the registry for the key's limits.
    Task<Result<>> learnLimits();
    void stop();
    Task<> stopped();

    // A block has its receipt: remembered for giveUp().
    void wrote(const NewId& id, const BlockRef& block);
    // Nothing more of what was written under this id will be committed: the room comes back at once instead of when
    // the reservation ends. What was committed stays (AbandonBlocks). Waits for at most 2 s, then goes on by itself.
    Task<> giveUp(NewId id);
    // All of it that will ever be: what a slow disk made to be written twice is given up, in the background.
    void committed(const NewId& id);

    Clock& clock;
    const ClientOptions options;
    Cluster cluster;
    Services services;
    Metadata metadata;
    ShardKeys blockKeys{metadata};
    BufferPool blocks; // of kPooledBlock, for blocks that are being written; before start(), the owner may assign a shared one
    Budget spanBudget, readAheadBudget;
    Claims claims{*this};
    SpaceWait spaceWait{*this, options.space_wait_ns};
    Folds folds{*this};
    ComputedBlocks computedBlocks;

    // The owner keeps these two until after stopped(). If they are null, as in the simulator, the clock's thread does their work.
    Offload* coder = nullptr; // threads that fill stripes, and compute their parity and sums; they may wait for a local file
    Loops* loops = nullptr;   // for other large copies and checksums

    // For blocks of up to `size` bytes; not zeroed.
    Buffer blockBuffer(std::size_t size);
};

// The same error, with the object's path in front of the detail.
Error withPath(const Error& error, std::string_view path);

} // namespace skua::client
