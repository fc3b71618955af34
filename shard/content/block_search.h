// Finds blocks in the spans of a content, by their ids.
//
// No row leads from a block to its span. But a writer numbers its blocks as it goes, so in a long file the ids rise with the
// offsets, and a bisection finds them. Only a block that is not where its id suggests costs a scan of all spans: one that an edit
// has written, or that the content does not have. The result is the same either way.
#pragma once

#include <functional>
#include <set>
#include "shard/schema.h"

namespace skua::shard::contents {

// Visits each block of `wanted` that the content has on the service, once, with the span that counts it.
void findBlocks(const store::Reader& rows, BlockServiceId service, ContentId content, const std::set<BlockId>& wanted,
                const std::function<void(const SpanRecord&, const BlockId&)>& visit);

} // namespace skua::shard::contents
