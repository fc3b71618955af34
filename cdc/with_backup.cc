#include "cdc/with_backup.h"

#include <algorithm>
#include "raft/replica/with_backup.h"

namespace skua::cdc {

namespace {

// Sustained, since the backup.
constexpr u64 kTransactionsEachSecond = 1u << 17, kDirectoriesEachSecond = 1u << 15;

bool unused(const store::Reader& rows) { return metaOf(rows).last_directory == 0; }

void raise(store::Transaction& rows, u64 seconds) {
    Meta meta = metaOf(rows);
    meta.last_txn.value += raft::numbersSince(seconds, kTransactionsEachSecond);
    meta.last_directory =
        std::min(meta.last_directory + raft::numbersSince(seconds, kDirectoriesEachSecond), InodeId::kMaxCounter);
    Metas::put(rows, {}, meta);
}

} // namespace

std::unique_ptr<raft::StateMachine> machineWithBackup() {
    raft::BackupRole role;
    role.make = [] { return std::make_unique<Coordinator>(); };
    role.unused = unused;
    role.raise = raise;
    return std::make_unique<raft::BackedUp>(std::move(role));
}

} // namespace skua::cdc
