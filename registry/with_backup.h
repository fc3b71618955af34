// The registry's machine as skua-registry runs it: with backup and restore (raft/replica/with_backup.h).
#pragma once

#include <memory>
#include "registry/state.h"

namespace skua::registry {

std::unique_ptr<raft::StateMachine> machineWithBackup(DeadSettings dead);

} // namespace skua::registry
