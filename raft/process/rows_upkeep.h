// RowsUpkeep: the work on a server's rows that waits for the disk, done on threads that start when they are first needed.
//
// It belongs to the ring's thread, and the rows outlive it.
#pragma once

#include <functional>
#include <optional>
#include "core/async/offload.h"
#include "core/async/task.h"
#include "core/store/kv_rocksdb.h"

namespace skua::raft {

class RowsUpkeep {
public:
    RowsUpkeep(Ring& ring, store::KvRocksdb& rows) : ring_(ring), rows_(rows) {}
    // Runs the job of an Effects::Fetch. Changes have threads of their own, so that they do not wait behind many reads.
    Task<> fetch(std::function<void(const store::Reader&)> job, bool for_change);
    // Gives the disk back the space of a group whose rows were dropped. Groups take turns.
    Task<> giveBack(GroupId group);

private:
    Ring& ring_;
    store::KvRocksdb& rows_;
    std::optional<Offload> forReads_, forChanges_, compactor_;
};

} // namespace skua::raft
