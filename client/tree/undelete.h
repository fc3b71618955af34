// Restores past versions. Nothing is lost by that: what a restored version replaces becomes a past version itself.
#pragma once

#include "client/vfs/paths/files.h"

namespace skua::client {

struct UndeleteRequest {
    std::string path;
    std::string to{};         // a free name; empty: `path`
    u64 number = 0;           // from 1, in the order of FileSystem::versions()
    std::optional<Wall> at{}; // what the path was at this time
};
// One version; of a directory, only the empty directory. Without `number` and `at`, it takes the name that was removed last.
// With one of them and without `to`, it replaces the file that has the name now. Gives the path of the result.
// The version may be in a removed directory (past.h:historiesOf). A file there is copied, and stays a past version.
Task<Result<std::string>> undelete(FileSystem& fs, UndeleteRequest wanted);

struct Undeleted {
    u64 restored = 0;
    u64 taken = 0;              // names that exist again, and stay as they are
    u64 left = 0;               // names that were removed at another time, or by another program
    std::optional<Wall> moment; // none: the version was no directory
};
// A tree as it was at `at`, or when its last removal began (removal.h). The directory may be removed, or exist and be emptied.
// Names that exist stay as they are. If it is called again, it continues with the same moment.
// Conflict: the directory exists, and its last removal looks like the normal work of a program. `result` then has that moment.
Task<Result<>> undeleteTree(FileSystem& fs, UndeleteRequest wanted, Undeleted& result);

// For undeleteTree(). The version that the request means. NotFound says why there is none.
struct ChosenVersion {
    Version version;
    Place place; // where it was
    bool dir_is_removed = false;
};
Task<Result<ChosenVersion>> chooseVersion(FileSystem& fs, UndeleteRequest wanted);
// The place to which that version is restored.
Task<Result<Place>> targetOf(Metadata& metadata, UndeleteRequest wanted);

} // namespace skua::client
