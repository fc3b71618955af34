// The invariants of shards (shard/check/invariants.h) over all rows at once, for the simulator and the unit tests. This
// includes those that a bounded part cannot tell, such as a content that nobody names.
#pragma once

#include "shard/check/invariants.h"

namespace skua::shard::invariants {

// Everything within one shard, at once.
Problems checkShard(const store::Reader&);
// 1, 2 and 3 over the rows of all shards, at rest: no transaction in flight, empty outboxes.
Problems checkAcross(const std::vector<const store::Reader*>& shards);

} // namespace skua::shard::invariants
