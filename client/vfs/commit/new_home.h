// Where a new file goes if another client has removed its directory before the commit.
//
// Shells do not check close(), so an error would lose the file silently. The file goes to the directory that has the path now. If
// there is none, the removed directory comes back, or is made again if it was purged. If the name belongs to something else by
// now, or to a directory that has another owner or lets more users in, the removed one comes back as NAME.recovered-NUMBER.
#pragma once

#include "client/vfs/nodes.h"

namespace skua::vfs {

class Vfs;

// NAME.recovered-NUMBER, for something whose own name is taken.
std::string recoveredName(const std::string& name, InodeId inode);

// `dir` is the directory for the file, and `name` is the path of that directory, for the log.
Task<Result<Name>> newHomeOf(Vfs& vfs, NodePtr file);

} // namespace skua::vfs
