// The shard's machine as skua-shard runs it: with backup and restore (raft/replica/with_backup.h).
#pragma once

#include <memory>
#include "shard/state.h"

namespace skua::shard {

std::unique_ptr<raft::StateMachine> machineWithBackup(GroupId group, const net::Keys& keys, std::shared_ptr<const Disks> disks);

} // namespace skua::shard
