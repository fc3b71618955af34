// Names that sort by time, for snapshots.
#pragma once

#include <string>
#include "core/base/types.h"

namespace skua {

// "daily-20261227-130507", in UTC.
std::string timeName(const std::string& prefix, Wall when);

} // namespace skua
