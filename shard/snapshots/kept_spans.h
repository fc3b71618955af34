// Kept spans: the blocks that saved rows show.
//
// Each is an ordinary row of SpanRows, at an offset that no file reaches. So repair, drains, scrubs, sweeps and fsck see it
// without knowing of snapshots. Saved rows name it by that offset, and have no blocks themselves.
//
//   a row that shows the span is saved ──► it `repeats` the content's rows, and setBlocks() keeps it like them
//   the content's last such row goes   ──► it counts the blocks
//   the last saved row goes            ──► it is erased; if it has counted the blocks, they wait and become garbage
#pragma once

#include "shard/content/span_rows.h"
#include "shard/snapshots/rows.h"

namespace skua::shard::snapshots {

inline constexpr u64 kKeptFrom = 2 * kMaxFileSize;
constexpr bool isKept(u64 offset) { return offset >= kKeptFrom; }

// The kept span that repeats the blocks of a current row.
std::optional<SpanRecord> keptSpanOf(const store::Reader& rows, ContentId content, const SpanRecord& current);
// One more saved row shows the blocks of this current row. Returns the place of their kept span.
u64 keepSpan(Context& ctx, ContentId content, KeptContentRow& kept, const SpanRecord& current);
// `last` was the content's last row with its blocks. False: no snapshot shows them.
bool takeOver(Context& ctx, ContentId content, const SpanRecord& last);
// One saved row less shows the span. Returns it if nothing has its blocks any more.
std::optional<SpanRecord> releaseSpan(Context& ctx, const KeptSpanKey& key);

} // namespace skua::shard::snapshots
