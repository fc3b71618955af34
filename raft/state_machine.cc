#include "raft/state_machine.h"

namespace skua::raft {

Result<> levelAllows(Time now, u32 needed) {
    if (needed <= now.level) return Ok{};
    return Error(Code::NotSupported, "this request needs level " + std::to_string(needed) +
                                         ", and this part of the cluster has level " + std::to_string(now.level) +
                                         ": `skua admin upgrade` says how to raise it");
}

} // namespace skua::raft
