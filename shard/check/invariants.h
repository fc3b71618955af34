// What is always true of a shard (docs/internals/consistency.md, "Invariants"), checked over its rows by Check for
// `skua admin fsck`, a bounded part per call. The simulator and the tests run all parts (tests/common/shard_invariants.h).
//
//   within one shard      3 (directories: entries; totals of links where no other shard can have a say)
//                         4 distinct services per span, each block once; spans cover 0..size
//                         5 no garbage row names a referenced block        9 totals        10 on-service rows
//                         11 ordered indexes        12 uploads        13 snapshots
//   across shards         1, 2, 3: from facts, one line each, that whoever has those of all shards joins:
//
//     inode ID NLINK PINS PARENT CLOSED     every inode; PARENT 0 and CLOSED 0 but for directories
//     entry DIR TARGET                      every name that can be seen, and what it names
//     past DIR TARGET                       every past name
//     in ID VOLUME, from TARGET VOLUME      if asked for: every inode outside the root volume, and every name and past name there
//     busy TXN DIR UNTIL NAME               every locked name; UNTIL 0: a current one. 8: the transaction has not ended
//     busy 1                                every message still in the outbox: 1 and 3 may not hold yet
#pragma once

#include <functional>
#include "shard/context.h"

namespace skua::shard::invariants {

using Problems = std::vector<std::string>;
using SpanVisitor = std::function<void(const SpanRecord&)>;

// A part: goes on at the cursor (empty: the start); that of the reply is empty at the end. Invalid for a cursor that
// is none of ours. All but 9 (countPart) and what needs everything at once (contents that nobody names, or two).
// Looks at no more than `rows`: the entries of a directory and the spans of a content count, too, and may take several parts.
// What changes in between is not judged, or judged by what it was: look twice before you believe a problem.
// `each_span` gets the spans, for the part of 4 that the rows alone cannot tell.
Result<Check::Reply> checkPart(const store::Reader&, const Check&, u32 rows, const SpanVisitor& each_span = {});
// 9 in parts, likewise: adds what the totals should be because of these rows.
Result<> countPart(const store::Reader&, std::string& cursor, u32 rows, TotalsRow& counted, u64* volumes = nullptr);
// What `volumes` should add up to (totals::digestOf).
u64 digestOfVolumes(const store::Reader&);

} // namespace skua::shard::invariants
