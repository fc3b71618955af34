// Policies: inheritance and bounds.
#pragma once

#include "core/base/result.h"
#include "core/data/rows.h"

namespace skua::shard {

// `own` where it says something, else `above`.
Policy inherit(const Policy& own, const Policy& above);
// The request with the values of `commit` that it leaves in a directory which has these policies now.
struct SetPolicy;
SetPolicy keepingCommit(SetPolicy op, const Policy& own, const Policy& resolved);
// Invalid with the field that is out of bounds; zero fields are fine.
Result<> checkPolicy(const Policy&);
Result<> checkQuotaRoot(InodeId root, u16 shards);
// In ns; at least 0 (the 30 minutes are age and come on top).
u64 retentionOf(const Policy&);

} // namespace skua::shard
