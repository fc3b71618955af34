// Whiteout: a rename that leaves a character device 0/0 at the old name (RENAME_WHITEOUT). In the upper layer of an overlay it
// hides the name of a lower layer, so there must be no moment without the file or the whiteout there.
//
// The servers know no such rename; it is made of others:
//
//   a file        whiteout under a hidden name; a second link to the file under another one; rename of that to the new name;
//                 rename of the whiteout to the old name
//   a directory   whiteout at the new name (an empty directory there goes first); exchange of the two names
//
// A crash in between leaves the file under its old name, or under both, or leaves a whiteout at the new name. Hidden names that
// are left are not listed, and removed when their directory is read a minute later.
#pragma once

#include <string>
#include "client/vfs/nodes.h"

namespace skua::vfs {

class Vfs;

class Whiteout {
public:
    Whiteout(Vfs& vfs, NodePtr dir, std::string name) : vfs_(vfs), dir_(std::move(dir)), name_(std::move(name)) {}

    // Says which plain rename is to be done then, by changing `from` or `flags` (of renameat2).
    Task<Result<>> prepare(NodePtr to_dir, std::string to, std::string& from, unsigned& flags);
    // After it was done, or has failed.
    Task<Result<>> finish(Result<> moved);

    // A hidden name, whether in use or left by a crash.
    static bool hidden(const shard::DirEntry& entry);
    // It is left, as far as its inode's times say.
    static bool left(const shard::DirEntry& entry, Wall now);

private:
    Task<Result<>> prepareDirectory(unsigned& flags);
    Task<Result<InodeId>> make(NodePtr dir, std::string name);

    Vfs& vfs_;
    const NodePtr dir_; // where the whiteout shall be, as what
    const std::string name_;
    NodePtr toDir_;
    std::string to_;
    InodeId moved_, whiteout_;
};

} // namespace skua::vfs
