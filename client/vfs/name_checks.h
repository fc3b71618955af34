// Checks of names, for a front end that caches them (Call::cachesNames). Another client may have removed, replaced or renamed a
// file since the front end found it. A change by path then belongs to the file that has the name now.
//
// Stale asks the front end to look the whole path up again and to repeat the call. The repeated call is not refused again.
#pragma once

#include "client/vfs/front.h"

namespace skua::vfs {

class Vfs;

// For a change by path. `target` is the new name of a link.
Task<Result<>> checkNames(Vfs& vfs, Call& call, NodePtr node, std::string target);
inline Task<Result<>> checkNames(Vfs& vfs, Call& call, NodePtr node) { return checkNames(vfs, call, std::move(node), {}); }
// For changes that look alike by path and by descriptor (chmod and fchmod): a process that has the file open means that file.
Task<Result<>> checkNamesUnlessOpen(Vfs& vfs, Call& call, NodePtr node);
// The file as it is now, for an open().
Task<Result<shard::Open::Reply>> openByName(Vfs& vfs, Call& call, NodePtr node);

} // namespace skua::vfs
