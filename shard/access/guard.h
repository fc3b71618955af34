// Guard: what the limits of a key mean for each request (docs/operating/security.md). Pure, and the same on every replica.
//
//   request ─► guard() ─► leases are recalled, looks are noted ─► the operation
//
// It runs first, because a recall or a watch would reach other volumes. For a confined key, the inodes and contents of other
// volumes look like missing ones. A request without a rule does not compile.
#pragma once

#include "shard/context.h"

namespace skua::shard {

// It may change the request: it replaces owners and client ids, and removes foreign ids from lists.
Result<> guard(const Reading& r, Request& request);
// Of a step that the coordinator takes for a confined key.
Result<> guard(const store::Reader& rows, const Step& step);

} // namespace skua::shard
