// The check of parity that no commit has checked, because it was written below level 12 or by a client of an earlier release.
//
//   read the data blocks ─► compute the parity and its sums ─► RecordParity ─► the shard drops the blocks that have other sums
//
// Repair then writes those again. The parity blocks are not read: the scrub of their own disks compares them with their sums.
// Each span is checked once. Everything runs on the ring's thread.
#pragma once

#include "blocks/service.h"
#include "blocks/work/cluster.h"

namespace skua::blocks {

// The span has parity that may be wrong, and by the format of this disk the cluster can record a check.
bool needsParityCheck(const Served& disk, const SpanRecord& span);
// Returns the number of wrong parity blocks. Unavailable: a data block cannot be read. NotFound: the span is gone.
Task<Result<u32>> checkParity(Service& service, Cluster& cluster, ContentId content, SpanRecord span);

} // namespace skua::blocks
