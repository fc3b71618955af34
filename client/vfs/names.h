// Names: finding, making, renaming and removing names in directories, including those that only this client sees yet.
//
// A call that returns a node counts one lookup of it, which the caller gives back with Nodes::forget(). The calls that change
// names wait for files that were closed earlier (commit/closes.h).
#pragma once

#include "client/vfs/xattrs.h"

namespace skua::vfs {

struct NewName {
    std::string name;
    u32 mode = 0; // with the type, and before the umask
    u64 device = 0;
    std::string target; // of a symlink
};
struct Move {
    NodePtr from_dir, to_dir;
    std::string from, to;
    unsigned flags = 0; // of renameat2
};

class Names {
public:
    explicit Names(Vfs& vfs) : vfs_(vfs) {}

    Task<Result<NodePtr>> lookup(NodePtr dir, std::string name);
    // Makes a directory, a symlink, a special file or an empty file, at the servers.
    Task<Result<NodePtr>> make(const Call& call, NodePtr dir, NewName wanted);
    Task<Result<NodePtr>> link(Call& call, NodePtr node, NodePtr dir, std::string name);
    Task<Result<std::string>> readLink(NodePtr node);
    Task<Result<>> unlink(const Call& call, NodePtr dir, std::string name); // An open file stays readable.
    Task<Result<>> rmdir(const Call& call, NodePtr dir, std::string name);
    // A name that only this client sees is committed first. The caller has awaited Closes::earlierSucceeded().
    Task<Result<>> rename(Move move);
    // Commits the new names in a directory, and reports commits that have failed there after their close.
    Task<Result<>> sync(NodePtr dir);

    // The rest is for the other parts of the file system.
    // A new name that the servers made; counts as looked up.
    NodePtr made(InodeId dir, const std::string& name, const Attributes& attributes, bool has_acls);
    // A name that only this client sees; counts as looked up. `truncating`: should the name turn out to be taken.
    Task<Result<NodePtr>> makeOurs(NodePtr dir, std::string name, u32 mode, client::Owner owner, bool truncating);
    // O_TMPFILE. It is forgotten with its last close() unless link() gives it a name.
    Task<Result<NodePtr>> makeNameless(NodePtr dir, u32 mode, client::Owner owner);
    // An empty file, exclusively: Exists if the name is taken.
    Task<Result<Attributes>> makeEmpty(InodeId dir, std::string name, Inherited is, client::Commit when);
    // A name is gone (unlink, or replaced by a rename).
    void removed(const NodePtr& node);
    // Removes a name that this client has not committed yet. The caller holds the node's lock.
    void drop(const NodePtr& node);

private:
    NodePtr newFile(client::NewId id, u32 mode, client::Owner owner, bool named);
    Task<Result<>> giveName(NodePtr node, InodeId dir, std::string name);

    Vfs& vfs_;
};

} // namespace skua::vfs
