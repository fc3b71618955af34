// Uploads: contents that several clients write in parts, in any order, and that become files without a copy of their bytes.
//
//   begin ──► kOpen ──add, add, ...──finish──► kFinishing ──finish, ...──► kFinished ──an hour──► gone
//               └────────abort, or seven idle days────┴──► gone; the content dies
//
// All parts write their blocks under the upload's content id, each with its own client's reservation. Part n lies at
// offsetOfPart(n), so the spans have gaps until finish() has moved their rows together. Repair, drain and the sweep treat
// them like those of a file.
//
// An upload has no inode until it is finished, so no request about files can reach it. It counts as a file in the totals and in
// the quota of its directory.
#pragma once

#include "shard/context.h"

namespace skua::shard::uploads {

inline constexpr u64 kIdleFor = 7 * kDay, kRememberedFor = kHour;
inline constexpr u32 kMovedAtOnce = 1'024; // span rows in one finish(), which goes on to the end of a part

// NotFound: the sender has no such upload.
Result<UploadRow> load(const Reading&, const UploadName&);
bool isUnfinished(const store::Reader&, ContentId);
// As contents::readSpans(), but across gaps.
bool readSpans(const store::Reader&, ContentId, u64 from, u32 limit, std::vector<SpanRecord>&);

Result<UploadName> begin(Context&, const BeginUpload&);
Result<> add(Context&, const AddPart&);
// True: the file has its name.
Result<bool> finish(Context&, const FinishUpload&);
Result<> abort(Context&, const UploadName&);
// Removes an upload whose time is over, or files it again.
void expire(Context&, ContentId);

} // namespace skua::shard::uploads
