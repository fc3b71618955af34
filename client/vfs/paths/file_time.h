// Times of files, as the kernel and as rows have them.
//
// A Wall reaches from 1970 to 2554. What is outside becomes the nearest, as ext4 and XFS do with what they cannot keep. To a
// CommitFile 0 means "now": so 1970 begins with its first nanosecond, which is told as none.
#pragma once

#include <ctime>
#include "core/base/types.h"

namespace skua::client {

Wall wallOf(const timespec& time); // never 0
timespec timeOf(Wall wall);

} // namespace skua::client
