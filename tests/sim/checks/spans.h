// Spans: what shards and the registry say of blocks and disks, as of the last entry that any replica has applied. It is there
// also when nobody leads. In runs that lose disks only (disk_faults.h). What may never happen to a block is noticed at once:
//
//   a repair takes the place of another block than the one that it names, or leaves a span with fewer good blocks
//   a block service erases a good block that a span has
#pragma once

#include <set>
#include "core/cluster/registry_messages.h"
#include "core/store/kv_memory.h"
#include "raft/state_machine.h"
#include "shard/messages.h"

namespace skua::sim {

struct Cluster;
class BlockModel;

class Spans {
public:
    explicit Spans(Cluster& cluster) : cluster_(cluster) {}

    // Of the first replica that applies the entry, before it writes.
    void applied(GroupId group, const raft::Command& command, const raft::Outcome& outcome, const store::Batch& writes);
    void erases(const BlockModel& by, const BlockId& id) const;

    // Why a span is not as it shall be when all is well: each block good, on a disk that is up, in a failure domain of its own.
    // Empty: it is.
    std::string trouble(const SpanRecord& span) const;
    // Of the first span that has any; empty: nothing is to be repaired.
    std::string trouble() const;
    // The blocks that the shard's spans have on the disk.
    std::set<BlockId> on(ShardId shard, BlockServiceId disk) const;
    std::optional<registry::DiskState> state(BlockServiceId disk) const;

private:
    using Place = std::pair<ContentId, u64>;
    void replaces(const shard::ReplaceBlock& op) const;
    bool good(const BlockRef& block) const;
    void comes(const SpanRecord& span); // it is staged or committed

    Cluster& cluster_;
    store::KvMemory rows_;
    std::set<Place> late_; // a client had written them before two disks were lost, and committed them after that
};

} // namespace skua::sim
