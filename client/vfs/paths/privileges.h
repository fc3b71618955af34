// The setuid and setgid bits of a file, which go when its bytes or its owner change: nobody's bytes shall run with another
// user's rights. The rules are ext4's.
#pragma once

#include <sys/stat.h>
#include "core/base/types.h"

namespace skua::client {

// `member`: the user who changes the file belongs to its group, or is root.
inline u32 withoutPrivileges(u32 mode, bool member) {
    if (S_ISDIR(mode)) return mode;
    mode &= ~static_cast<u32>(S_ISUID);
    // Without the group's right to execute, setgid gives nobody any rights. Only others than the group lose it then.
    return (mode & S_IXGRP) || !member ? mode & ~static_cast<u32>(S_ISGID) : mode;
}

} // namespace skua::client
