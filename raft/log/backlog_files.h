// Backlogs (backlog.h) as files without a name, so that a crash leaves nothing behind. Their calls block, and go through the
// page cache.
#pragma once

#include "raft/consensus/backlog.h"

namespace skua::raft {

inline constexpr u64 kBacklogBytes = 1u << 30; // for all groups of a server

// The files are in `dir`, and have at most `most_bytes` together. They give way when `disk_is_tight` returns true.
MakeBacklogFile backlogFilesIn(std::string dir, u64 most_bytes, std::function<bool()> disk_is_tight);

} // namespace skua::raft
