#include "shard/with_backup.h"

#include <algorithm>
#include "core/data/generation.h"
#include "raft/replica/with_backup.h"
#include "shard/content/reservations.h"

namespace skua::shard {

namespace {

// Sustained, of one shard, since the backup.
constexpr u64 kIdsEachSecond = 1u << 15, kReservationsEachSecond = 64;

bool unused(const store::Reader& rows) {
    return !anyRow<Entries>(rows, OnlyKey{}) && !anyRow<PastEntries>(rows, OnlyKey{}) && !anyRow<SpanRows>(rows, OnlyKey{}) &&
           !anyRow<Garbage>(rows, OnlyKey{}) && !anyRow<Outbox>(rows, OnlyKey{});
}

// Disks, clients and their caches still have what was made after the backup.
void raise(store::Transaction& rows, u64 seconds) {
    CounterRow counters = Counters::get(rows, {}).value_or(CounterRow{});
    counters.last_id = std::min(counters.last_id + raft::numbersSince(seconds, kIdsEachSecond), InodeId::kMaxCounter);
    // Behind the last counted one they are called after their ids, which are new.
    const u64 reservations = counters.last_reservation + (u64{1} << 20) + seconds * kReservationsEachSecond;
    counters.last_reservation = static_cast<u32>(std::min<u64>(reservations, reservations::kLastCounted));
    Counters::put(rows, {}, counters);
    eraseRows<LeaseSessions>(rows, OnlyKey{}); // Their later batches are lost.
    const u64 least = Raised::get(rows, {}).value_or(RaisedRow{}).least.value;
    Raised::put(rows, {}, {Generation{least + (1 + seconds) * kRaisedGenerations}});
}

} // namespace

std::unique_ptr<raft::StateMachine> machineWithBackup(GroupId group, const net::Keys& keys, std::shared_ptr<const Disks> disks) {
    raft::BackupRole role;
    role.make = [keys, disks] { return std::make_unique<Shard>(keys, disks); };
    role.unused = unused;
    role.raise = raise;
    role.constant = Config::at({});
    role.speaks = group == groupOf(kRoot.shard());
    return std::make_unique<raft::BackedUp>(std::move(role));
}

} // namespace skua::shard
