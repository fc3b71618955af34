// Which bytes an edit or a fold writes besides those that have changed, so that a file stays cheap to read and to store:
//
//   gaps of up to 32 KiB between changes
//   the rest of a span of which less than half would still be visible
//   all data of a window (16 MiB) that would have more than 256 pieces
//   a short span before a change that reaches the end of the file
#pragma once

#include "client/data/ranges.h"
#include "client/data/reader.h"

namespace skua::client {

struct EditPlan {
    Ranges changed;
    u64 size = 0;      // of the file afterwards
    u64 full_span = 0; // by its policy
    bool cuts = true;  // false: the shard knows no partial spans, so every span that is touched is written whole
};

// Reads the spans around the changes from `base`, which has spans.
Task<Result<Ranges>> rangesToWrite(FileReader& base, EditPlan plan);

} // namespace skua::client
