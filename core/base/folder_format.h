// The format of a server's folder: the number in its FORMAT file. This build opens every one from kOldestLevel to kLevel and
// leaves the number as it is; it rises only with the cluster's level (docs/operating/upgrades.md), because a release opens no
// folder whose number it does not know.
#pragma once

#include <string>
#include "core/base/result.h"

namespace skua {

// The number that `text` says. Invalid: this build does not open it; the message says which it opens, and what to do.
Result<u32> folderFormat(const std::string& folder, const std::string& text);

} // namespace skua
