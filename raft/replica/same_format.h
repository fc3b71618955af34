// Whether a Format that arrives for an existing group repeats the one that made it.
#pragma once

#include <optional>
#include "raft/consensus/group.h"

namespace skua::raft {

// The answer to `format` if the rows or the log have the group already; its code is Ok for a repeat. `group` may be null.
std::optional<Error> answerIfMade(const Applied& applied, const Group* group, const Format& format);

} // namespace skua::raft
