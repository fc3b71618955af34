// Lists and purges the past versions of a tree. undelete.h restores them.
#pragma once

#include <functional>
#include "client/vfs/paths/files.h"

namespace skua::client {

// The past versions that a name has in one directory.
struct History {
    Place place;
    std::vector<Version> versions; // the newest first
    bool dir_is_removed = false;
};
enum class Histories { kFirst, kAll };
// Those of a path that have versions: first in the directory that has the path of its parent, and then in the removed
// directories that had it, beginning with the last one. If there are none, the result has one history without versions.
Task<Result<std::vector<History>>> historiesOf(FileSystem& fs, std::string path, Histories wanted);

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
// Ends the retention of everything that the path was, including what its removed directories contained. With `recursive`, the
// past versions below the directory that has the name now go too. After an error, another call purges the rest.
Task<Result<Purged>> purgeVersions(FileSystem& fs, std::string path, bool recursive);

} // namespace skua::client
