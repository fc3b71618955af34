// Whether a Format that arrives for an existing group repeats the one that made it.
#pragma once

#include <vector>
#include "raft/consensus/group_log.h"

namespace skua::raft {

bool beginsWith(const GroupLog& log, const Format& format);
// The stores are known under other numbers: they come from a registry that was made anew while the groups were there.
bool renumbered(const std::vector<Member>& known, const std::vector<Member>& told);

} // namespace skua::raft
