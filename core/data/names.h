// What a name may be: 1..255 bytes, no '/' and no NUL, not "." or "..".
#pragma once

#include <string_view>
#include "core/base/result.h"
#include "core/data/rows.h"

namespace skua {

Result<> checkName(std::string_view name);

} // namespace skua
