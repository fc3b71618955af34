// The order of the names in a directory: by their hashes, which are part of the stored keys.
#pragma once

#include <xxhash.h>
#include <string_view>
#include "core/base/types.h"

namespace skua {

inline constexpr u64 kFirstCookie = 3; // 0 start, 1 ".", 2 ".."
// 62 bits of XXH3, so that hash + kFirstCookie is a cookie that the kernel takes for a positive number.
inline u64 hashOfName(std::string_view name) { return XXH3_64bits(name.data(), name.size()) >> 2; }

} // namespace skua
