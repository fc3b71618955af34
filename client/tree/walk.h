// Goes down a tree: the names of a directory in order, and a directory before what is in it. Symlinks below the top are not
// followed. Directories are listed ahead, many at a time. The callbacks run on the client's thread, and the Walk outlives the
// task.
#pragma once

#include <functional>
#include "client/vfs/paths/files.h"

namespace skua::client {

struct Walked {
    std::string path, name;
    Attributes attributes;
    InodeId dir;                   // which has the name
    u32 depth = 0;                 // 0: where the walk began
    std::size_t index = 0, of = 1; // among the entries of its directory
};
// Each callback may be null.
struct Walk {
    std::function<void(const Error&)> unreadable{};       // of a directory that cannot be listed; the walk goes on
    u32 depth_most = ~0u;                                 // entries deeper than that are not looked at
    std::function<bool(const Walked&)> enter{};           // of each; false: do not go into it
    std::function<void(const Walked&)> leave{};           // of each directory, when all in it was seen
    std::function<Task<Result<>>(const Walked&)> after{}; // of each, many at a time; an error ends the walk soon
    int failures = 0;                                     // counts the directories that could not be listed
};
// The Error: `path` itself is not there, or the first one of `after`.
Task<Result<>> walkTree(FileSystem& fs, std::string path, Walk& walk);

// These two change everything that `walk` reaches, and use its `after`. `modeFor` gets the old mode with its type. Symlinks
// keep their modes.
Task<Result<>> changeModes(FileSystem& fs, std::string path, Walk& walk, std::function<u32(u32)> modeFor);
Task<Result<>> changeOwners(FileSystem& fs, std::string path, Walk& walk, std::optional<u32> uid, std::optional<u32> gid);

// How far long work has come. The library raises these counts, and a front end may show them meanwhile.
struct Tally {
    u64 bytes = 0, files = 0;
    u64 bytes_total = 0; // 0: not known
};

} // namespace skua::client
