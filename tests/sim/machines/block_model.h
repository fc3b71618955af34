// BlockModel: a block service that mostly has no bytes: ids, lengths, sums, and what is durable of it. It does what
// blocks/ does about their fate: receipts under the production keys once a block is durable, garbage pulled
// and erased before DoneGarbage, the sweep by Fate. A crash loses what was not synced: blocks without a
// receipt, erasures that were not reported, fates that were heard.
//
// In runs that lose disks it repairs, too (block_repair.cc), and may be full, or another disk than before.
#pragma once

#include <map>
#include <memory>
#include <set>
#include "blocks/messages.h"
#include "core/net/group_caller.h"
#include "raft/process/directory.h"
#include "shard/messages.h"
#include "tests/sim/machines/network.h"

namespace skua::sim {

struct Cluster;
class BlockLife;

struct StoredBlock {
    u64 sum = 0;
    bool durable = false, settled = false;
    u64 written = 0, ask_after = 0; // of the world's time
};

class BlockModel {
public:
    BlockModel(Cluster& cluster, u32 node, std::string name, std::string domain, u64 uuid)
        : cluster(cluster), node(node), name(std::move(name)), domain(std::move(domain)), uuid(uuid) {}
    void start();
    void crash();
    void loseDisk();                             // it ends, and comes back with an empty one
    void damage(const BlockId& id, bool erases); // or it has other bytes
    bool up() const { return life != nullptr; }
    // Durable, with these bytes.
    bool has(const BlockId& id, u64 sum) const {
        auto at = blocks.find(id);
        return at != blocks.end() && at->second.durable && at->second.sum == sum;
    }

    Cluster& cluster;
    const u32 node;
    const std::string name, domain; // of failure
    u64 uuid;
    BlockServiceId service; // once registered
    Incarnation incarnation;
    std::map<BlockId, StoredBlock> blocks;
    std::set<BlockId> damaged; // until they are garbage
    bool full = false;         // takes no new ones
    std::shared_ptr<BlockLife> life;
    std::string address;
    u32 lives = 0;
};

class BlockLife final : public Endpoint, public std::enable_shared_from_this<BlockLife> {
public:
    explicit BlockLife(BlockModel& model);
    ~BlockLife() override;
    void begin();
    void die();
    void receive(u32 from, bool from_server, net::Message message, Answer answer) override;

private:
    void write(const blocks::WriteBlock& request, Answer answer);
    Result<net::Message> read(const blocks::ReadBlock& request) const;
    void receipt(const BlockId& id, bool fingerprint, const Answer& answer);
    Receipt receiptOf(const BlockId& id, u64 sum, bool fingerprint = false) const;
    bool takesBlocks() const; // the map says so
    Task<> presence();
    Task<bool> registerAll();
    Task<> garbage();
    Task<> garbageOf(ShardId shard);
    Task<> sweep();
    Task<> ask(ShardId shard, std::vector<BlockId> some);
    void erase(const BlockId& id);
    Task<> bury();

    // block_repair.cc: as blocks/work/repair.cc
    Task<> repair();
    Task<bool> repairsOf(ShardId shard);
    std::vector<shard::RepairTaker> takers() const;
    Task<> repairOne(shard::Repair task);
    Task<Result<BlockId>> newBlock(ContentId content);
    bool canRebuild(const shard::Repair& task) const;
    Task<Result<Receipt>> rebuild(const shard::Repair& task, BlockId id);
    Task<Result<>> repairBlock(const shard::Repair& task);
    Task<> scrub();

    struct Reserved {
        ReservationId id;
        u64 since = 0;
        u32 used = 0;
    };

    BlockModel& model_;
    World& world_;
    NodeClock clock_;
    SimTransport transport_;
    raft::Directory directory_;
    net::GroupCaller caller_; // registry and shards, as blocks/work/cluster.cc
    net::GroupCaller follower_;
    ServerId server_;
    Incarnation process_;
    bool dead_ = false;
    Event stop_;
    u32 repairing_ = 0;
    std::map<u16, Reserved> reserved_; // by shard
    TaskGroup tasks_;
    std::optional<Task<>> burial_;
};

} // namespace skua::sim
