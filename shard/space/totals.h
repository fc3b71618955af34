// Totals of a shard, for Usage. inodes::store keeps all but past contents and garbage: who writes those adds.
#pragma once

#include "shard/context.h"

namespace skua::shard::totals {

void add(Context&, const TotalsRow& difference, InodeId volume = {});
// Of one volume's totals, for `skua admin fsck`. The digest of a sum is the sum of the digests.
u64 digestOf(InodeId volume, const TotalsRow&);

} // namespace skua::shard::totals
