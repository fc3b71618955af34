// Lists and purges the past versions of a tree. undelete.h restores them.
#pragma once

#include <functional>
#include "client/vfs/paths/files.h"

namespace skua::client {

// The directory that has the path, or else the one that had it last.
struct PastDirectory {
    InodeId inode;
    std::string path;
};
Task<Result<PastDirectory>> lastDirectoryAt(FileSystem& fs, std::string path);

struct RemovedEntry {
    std::string path;
    InodeId inode;
    Wall until, purge;   // when it was removed, and when its retention ends
    std::string program; // that removed it; empty: unknown
    bool taken = false;  // the name exists again
};
// Calls `each` with the newest past version of every name below the directory.
Task<Result<>> listRemoved(FileSystem& fs, PastDirectory dir, std::function<void(const RemovedEntry&)> each);

struct Purged {
    u64 count = 0;          // of versions
    bool directory = false; // the path names one now
};
// Ends the retention of everything that the name was, including what its removed directories contained. With `recursive`, the
// past versions below the directory that has the name now go too. After an error, another call purges the rest.
Task<Result<Purged>> purgeVersions(FileSystem& fs, std::string path, bool recursive);

} // namespace skua::client
