// The options of a file system (vfs.h). docs/using/mount.md explains those of the same names.
#pragma once

#include "core/base/types.h"

namespace skua::vfs {

inline constexpr u64 kTrustedInSnapshots = 365 * kDay; // names and attributes

struct Options {
    double attr_timeout = 1;                                      // seconds for which attributes are trusted
    double watched_attr_timeout = 10, watched_entry_timeout = 10; // the same, and for names, while the shard reports changes
    bool leases = true, acl = true, read_only = false;
    bool async_close = false;  // durable=fsync
    bool drop_on_kill = false; // so only a program's own call commits a new file
    InodeId root;              // the directory to show, which may be in a snapshot; none: that of the client's key
    u64 dirty_mib = 256;       // uncommitted bytes in memory
};

} // namespace skua::vfs
