// Backlogs (backlog.h) as files without a name, so that a crash leaves nothing behind. Their calls block, and go through the
// page cache.
#pragma once

#include "raft/consensus/backlog.h"

namespace skua::raft {

// For all groups of a server. A follower catches up sooner from the log than from a copy of the rows while the log is the smaller
// one. The backlog takes at most half of the disk's free space, unless that is below 1 GiB.
u64 backlogLimit(u64 rows_bytes, u64 free_bytes, u64 backlog_bytes);

// The files are in `dir`. `most_bytes` gets what they have together, and returns their limit. They give way when `disk_is_tight`
// returns true.
MakeBacklogFile backlogFilesIn(std::string dir, std::function<u64(u64)> most_bytes, std::function<bool()> disk_is_tight);

} // namespace skua::raft
