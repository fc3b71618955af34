// Inodes: their rows, who keeps them alive, and their death.
//
//   alive ──count() to nlink 0, pins 0──► held? ──no──► dead: row removed, content abandoned, past contents
//                                           └─yes: looked at again when the hold ends      filed as kDyingInode
//   a directory: closed, pins 0, no past entry in it, not held
#pragma once

#include "shard/context.h"

namespace skua::shard::inodes {

// NotFound; Invalid if it lives in another shard.
Result<Inode> load(const ShardConfig&, const store::Reader&, InodeId);
// The same, and it must be a directory (NotDirectory).
Result<Inode> loadDirectory(const ShardConfig&, const store::Reader&, InodeId);
// The same, and it must not be closed (NotFound).
Result<Inode> loadOpenDirectory(const ShardConfig&, const store::Reader&, InodeId);
// Writes it and keeps the totals right: the only way to change an inode's row, but for entries::store.
void store(Context&, InodeId, const Inode&);
// The same, of one that was not there.
void add(Context&, InodeId, const Inode&);
void remove(Context&, InodeId);
// The part of those three that changes the totals and the quota, for what counts as a file without being one yet.
void recount(Context&, const std::optional<Inode>& before, const Inode* after);

Attributes attributesOf(InodeId, const Inode&);
// None where the inode lives elsewhere or is gone.
std::optional<Attributes> attributesHere(const ShardConfig&, const store::Reader&, InodeId);

struct NewInode {
    u32 mode = 0; // with the type
    u32 uid = 0, gid = 0;
};
// A new inode's row: times of the entry, nlink 1 (a directory: 2). The id's type must fit. That it is new, useInode() says;
// of a directory, whose id is the coordinator's, Exists{id} does.
Result<Inode> fresh(const Context&, InodeId, const NewInode&);

// A new file or special inode gets the volume and the quota of its directory.
void placeIn(const store::Reader&, InodeId dir, Inode&);
// The content or the owner has changed. If a squashed key did that, the file loses its set-id bits and capabilities.
// True: it had some.
bool dropPrivileges(const Context&, Inode&);

// Adds to the counts of an inode that may live elsewhere (then by the outbox: the answer to the client
// waits for it). ctime 0 leaves it. Inodes that are gone are not counted.
void count(Context&, const CountLinks&);
// Of one that lives here. Lets it die if nothing keeps it.
void countHere(Context&, const CountLinks&);
// A link more, on the loaded row: NotPermitted for directories, NotFound without a name, TooManyLinks.
Result<> addLink(const Context&, Inode&);
// Lets it die if nothing keeps it (a hold's end, the last past entry of a closed directory).
void reconsider(Context&, InodeId);

// Permissions, owner and atime, as far as the operation says them (SetAttr, SetContent, EditContent).
template <class Op>
void setSome(Inode& row, const Op& op) {
    constexpr u32 kPermissions = 07777;
    if (op.mode) row.mode = (row.mode & ~kPermissions) | (*op.mode & kPermissions);
    if (op.uid) row.uid = *op.uid;
    if (op.gid) row.gid = *op.gid;
    if (op.atime) row.atime = *op.atime;
}

Result<> checkXattr(std::string_view name, const Bytes& value);
// All of them together: NoSpace over kMaxXattrs.
Result<> checkXattrs(const std::vector<Xattr>&);
// Of a new inode, after checkXattrs(). Invalid: two have the same name.
Result<> setXattrs(Inode&, const std::vector<Xattr>&);
// Turns a fresh() row into a directory's, except for its policy and its volume.
Result<> makeDirectory(Inode&, InodeId parent, const DirectoryTraits&);

} // namespace skua::shard::inodes
