// Membership: this process as a part of the cluster: it registers, sends heartbeats, follows the map, pulls
// garbage and repairs from the shards, and asks them about blocks whose fate it has not heard (the sweep).
//
//   start: Register ─► RegisterDisk each ─► durable identity ─► every second: Heartbeat ─► newer map?
//
// A disk that the registry refuses is asked about again once a minute; the others serve. Each disk has its own tasks for
// garbage, sweep and scrub, and the shared tasks never wait long for a disk, so a disk that hangs delays no other.
//
// While the registry is away everything goes on with what the disks' FORMAT says and the last map. Erasing
// comes from shards alone: their garbage rows, and the answer `dead` to Fate. Its tasks are roots of the
// ring and live until the process ends.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>
#include "blocks/service.h"
#include "blocks/work/balance.h"
#include "blocks/work/scrub_state.h"
#include "core/net/group_caller.h"
#include "core/net/name_claim.h"
#include "registry/messages.h"
#include "shard/messages.h"

namespace skua::blocks {

struct MembershipOptions {
    std::string name, domain, disk_class;
    std::string config; // read again when no registry answers; may be empty
    std::vector<std::string> registry;
    net::Address address;        // where others reach this process
    u64 scrub_ns = 14 * kDay;    // everything is read and checked once in so long, and the shards' blocks looked for; 0: never
    u64 save_scrub_ns = kMinute; // between notes on the disk of how far it is
    u64 recheck_ns = kMinute;    // between looks at blocks that are marked bad, one of each disk at a time
    // 0: as befits the cluster, sooner on a local one.
    u64 garbage_ns = 0;              // between rounds of asking all shards for garbage
    u64 sweep_ns = 0;                // between looks for blocks to ask about
    std::optional<u64> first_ask_ns; // after a block was written
    u64 ask_again_ns = 0;
    // How long a block stays after the shard's word that no commit can name it any more: a day, and time to write it anew.
    u64 unclaimed_ns = 30 * kHour;
    bool repairs = true;        // takes blocks that spans miss, and writes them again
    u64 repair_bytes_per_s = 0; // of each disk; 0: no limit besides that of background.h
};

class Membership final : net::GroupDirectory {
public:
    Membership(Ring& ring, net::Transport& transport, Service& service, MembershipOptions options);
    void start();
    // Soon nothing new begins.
    void stop() {
        stopping_.set();
        workIsLikely_.set();
    }

private:
    std::vector<net::Address> membersOf(GroupId group) override;
    net::Address addressOf(ServerId server) override;
    void suspect(GroupId group) override;

    void tendNewDisks(); // starts the tasks of the disks that have none yet
    Task<> beat();       // registers, then heartbeats for ever
    Task<Result<>> registerServer();
    Task<> registerDisks();
    Task<> registerDisk(Served& disk);
    Task<> keepIdentity(Served& disk, DiskFormat format);
    void noteRegistration(Served& disk, const Result<>& result);
    Task<> raiseFormat(Served& disk, u32 level);
    Task<> awaitFormats();
    Task<> unsettle(Served& disk, Incarnation incarnation);
    Task<Result<>> heartbeat();
    Task<> announce();
    Task<> fetchMap();
    void look(const registry::ClusterMap& map);
    Task<> collectGarbage(std::size_t disk);
    Task<bool> garbageOf(ShardId shard, std::size_t disk); // true: there is more
    Task<> sweep(std::size_t disk);
    Task<> ask(ShardId shard, std::size_t disk, std::vector<BlockId> blocks);
    // membership_scrub.cc
    Task<> beginScrub(std::size_t disk);
    Task<> scrub(std::size_t disk);
    Task<> scrubNext(std::size_t disk);
    u64 paceOf(std::size_t disk) const;
    struct Again { // when a block that is marked bad is looked at next
        Monotonic at;
        u64 wait_ns = 0;
        bool told = false; // its shard knows
    };
    using Marked = std::map<BlockId, Again>;
    Task<> reportMarked(std::size_t disk, Marked& marked);
    Task<> recheck(std::size_t disk, Marked& marked);
    Task<> lookForMissing(std::size_t disk);
    Task<> reportMissing(std::size_t disk);
    Task<Result<bool>> reportMissingAfter(std::size_t disk, ShardId shard, ContentId& after, u32 contents);
    Task<Result<>> reportMissingOf(std::size_t disk, ContentId content);
    Task<Result<>> reportBad(BlockServiceId service, std::vector<BlockId> blocks);
    // membership_repair.cc
    struct Repairing { // of one disk
        u32 running = 0;
        Monotonic next; // when it may take another block
    };
    struct Reserved { // at a shard, for the ids of new blocks
        ReservationId id;
        Monotonic since;
        u32 used = 0;
    };
    Task<> repair();
    Task<bool> repairsOf(ShardId shard);
    std::map<ShardId, Monotonic> silentUntil_; // shards that have not answered are asked less often
    std::vector<shard::RepairTaker> takers() const;
    void begin(const shard::Repair& task);
    Task<> repairOne(std::size_t disk, shard::Repair task);
    Task<Result<>> repairBlock(std::size_t disk, const shard::Repair& task);
    Task<Result<BlockId>> newBlock(ContentId content);
    std::vector<RebuildSource> sourcesOf(const shard::Repair& task) const;
    // membership_rebalance.cc
    struct Balancing { // of one disk
        Wanted wanted;
        u32 percent = 0; // of its capacity in use
        bool filling = false;
        Monotonic next; // when shards are asked again: they had nothing
    };
    Task<bool> rebalance();
    Task<> lookAtFills();
    bool want(const std::vector<Fill>& fills);
    std::vector<shard::MoveTaker> moveTakers() const;
    Task<> rest(u64 ns);
    bool usable(std::size_t disk) const; // has a number, and is this process's
    bool mayErase(std::size_t disk) const;

    Ring& ring_;
    Service& service_;
    MembershipOptions options_;
    net::GroupCaller registry_, shards_;
    std::vector<net::Address> addresses_; // of the registry
    registry::ClusterMap map_;
    std::map<u32, net::Address> servers_; // by id
    ServerId server_;
    Incarnation incarnation_;
    bool registered_ = false, nameTaken_ = false;
    Monotonic announceAt_;
    net::NameClaim claim_;
    Event stopping_, formatWritten_;
    std::deque<Repairing> repairing_;  // by disk
    std::map<u16, Reserved> reserved_; // by shard
    Event repaired_;
    Event workIsLikely_;              // a disk has died or is being drained: ends the pause of repair()
    std::deque<Balancing> balancing_; // by disk
    Monotonic fillsAt_;
    u64 idle_ = 0;                  // ns; grows while no block may move
    std::deque<ScrubState> scrubs_; // by disk
    u64 missing_ = 0;               // blocks that were found to be missing
    u32 nextMoved_ = 0;             // the shard that is asked next for blocks to move
};

} // namespace skua::blocks
