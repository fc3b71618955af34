// The coordinator's machine as skua-cdc runs it: with backup and restore (raft/replica/with_backup.h).
#pragma once

#include <memory>
#include "cdc/state.h"

namespace skua::cdc {

std::unique_ptr<raft::StateMachine> machineWithBackup();

} // namespace skua::cdc
