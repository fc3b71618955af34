// Remover: the process that removes a name. A shard keeps it with the past version, so that `skua undelete -r` can tell the
// removal of a tree from what other programs removed just before (client/tree/removal.h).
#pragma once

#include <string>
#include "core/base/fields.h"
#include "core/base/types.h"

namespace skua {

inline constexpr std::size_t kMaxProgramName = 15; // as in Linux; a shard cuts longer ones

struct Remover {
    u64 process = 0;     // the same for all names that one process removes; 0: unknown
    std::string program; // "rm"
    FIELDS(process, program)
};

} // namespace skua
