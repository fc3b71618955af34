// The invariants of snapshots (shard/snapshots/README.md).
#pragma once

#include "shard/check/invariants.h"
#include "shard/snapshots/rows.h"

namespace skua::shard::invariants {

// Everything that a row refers to exists, and a saved file has its bytes.
void checkRow(const store::Reader& rows, const SavedKey& key, const SavedRow& row, Problems& out);
void checkRow(const store::Reader& rows, const ChangeKey& key, const Nothing& row, Problems& out);
void checkRow(const store::Reader& rows, const KeptSpanKey& key, const KeptSpanRow& row, Problems& out);

} // namespace skua::shard::invariants
