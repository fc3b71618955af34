// The differences between two snapshots, at a cost that follows their number.
//
// It compares the two views at each key that has a saved row between them. It begins with the newest of those rows, because
// deleting a snapshot moves rows to older ones, and they must not pass the cursor.
#pragma once

#include "shard/snapshots/rows.h"

namespace skua::shard::snapshots {

Result<DiffSnapshots::Reply> diff(const store::Reader& rows, const DiffSnapshots& op);

} // namespace skua::shard::snapshots
