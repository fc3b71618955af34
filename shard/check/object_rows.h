// The invariants of ordered indexes and of uploads, one row at a time.
#pragma once

#include "shard/check/invariants.h"

namespace skua::shard::invariants {

// A complete index has exactly the entries of its directory, and an incomplete one has some of them.
void checkOrdered(const store::Reader&, Order of_directory, const EntryKey&, const Entry&, Problems&);
void checkRow(const store::Reader&, const OrderedKey&, const OrderedRow&, Problems&);

// An unfinished upload has its rows in the other tables, and nothing else has any.
void checkRow(const store::Reader&, const ContentKey&, const UploadRow&, Problems&);
void checkRow(const store::Reader&, const ListedUploadKey&, const ListedUploadRow&, Problems&);
void checkRow(const store::Reader&, const DirUploadKey&, const Nothing&, Problems&);
void checkRow(const store::Reader&, const PartKey&, const Part&, Problems&);

} // namespace skua::shard::invariants
