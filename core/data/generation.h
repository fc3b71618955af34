// Numbers that edits give to a content.
#pragma once

#include "core/base/types.h"

namespace skua {

inline constexpr Generation kFirstGeneration{1}; // of every content; each edit counts up
// After a recovery the next edit of each content gets a multiple of this: no lost edit had it, and mounts may have cached those.
inline constexpr u64 kRaisedGenerations = u64{1} << 32;

} // namespace skua
