// Files by key: a path of plain names below a directory, without symbolic links. It keeps no state, and needs
// Feature::kObjects. Each inode comes with its extended attributes, so the caller can check and inherit access by itself.
#pragma once

#include "client/vfs/paths/files.h"

namespace skua::client {

using shard::Described;
using shard::KeyEntry;
using KeyQuery = shard::ListKeys;

struct Reached {
    std::vector<Described> steps;       // the first inode, and then one for each name, as far as they lead
    std::unique_ptr<FileReader> reader; // with `open`, if all names lead to a regular file; it reads only that state
};
// One request for each shard on the way. NotFound: `from` is gone.
Task<Result<Reached>> followNames(Client& client, InodeId from, std::vector<std::string> names, bool open);
Task<Result<Described>> describe(Client& client, InodeId inode);

// Busy: the directory is large, and its index was not built within 20 seconds.
Task<Result<KeyQuery::Reply>> listInOrder(Client& client, KeyQuery query);

// The condition that a name still refers to this state of a file.
inline shard::Expected expecting(const Attributes& file) { return {file.inode, {file.content, file.generation}}; }
// Conflict or NotFound: the name no longer does.
Task<Result<>> unlinkIfUnchanged(Client& client, InodeId dir, std::string name, Attributes file);

// The owner, mode and ACLs of a file that `creator` writes. One that replaces a regular file keeps that one's, so that nobody
// gains access.
void inheritAccess(PutOptions& options, Owner creator, const Described& dir, const std::optional<Described>& replaced);
// With its ACLs, these attributes and an index of its names, in one step.
Task<Result<Described>> makeOrderedDirectory(Client& client, Described parent, std::string name, Owner creator, Xattrs xattrs);
// NotEmpty also if it has uploads, or if the attribute does not have this value.
Task<Result<>> removeUnusedDirectory(Client& client, InodeId dir, std::string name, Xattr xattr);

} // namespace skua::client
