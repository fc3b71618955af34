// Points in time as people write them, for `touch -d` and `undelete --at`.
#pragma once

#include <string>
#include "core/base/result.h"
#include "core/base/types.h"

namespace skua::cli {

// "@1700000000", "@1700000000.25", "2026-11-22", "2026-11-22 13:05", "2026-11-22T13:05:07.5Z". Local time unless it ends
// in Z. Invalid: it is none of these, or before 1970, or after 2262 (what nanoseconds can say).
Result<Wall> parseTime(const std::string& text);
// "2026-11-22T13:05:07.123456789" in local time, as parseTime() takes it.
std::string exactTime(Wall wall);

} // namespace skua::cli
