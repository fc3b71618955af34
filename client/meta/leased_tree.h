// LeasedTree: the directories that a client has leased in one shard, with their names. Pure.
//
// decide() and answer() give the reply that the shard would give. They return nothing, and change nothing, if only the shard can
// tell. Every decision that succeeds here must succeed in the shard, too, with the same attributes.
//
// The tree knows all names of a directory that was made in it. A directory that was taken is divided into slices by the hashes
// of its names, and the tree learns a slice when it first needs one of them. Until then it decides nothing in that slice, so what
// the shard says of it is right, however many decisions are not committed yet.
//
// The tree also owns the attributes of its directories, and of inodes that were made in it, as long as all their names are in one
// leased directory. No other client can know such an inode. Owned inodes have no extended attributes.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>
#include "shard/messages.h"

namespace skua::client {

class LeasedTree {
public:
    template <class Op>
    using Local = std::optional<Result<typename Op::Reply>>;

    bool leased(InodeId dir) const { return dirs_.contains(dir); }
    bool taken(InodeId dir) const { return taken_.contains(dir); }
    std::size_t size() const { return names_ + slices_ + dirs_.size(); }
    void lease(const Attributes& empty_dir);
    void take(const Attributes& existing_dir);
    struct Slice {
        InodeId dir;
        u64 first_hash = 0, last_hash = 0;
        u64 taking = 0; // tells this lease on the directory from earlier ones
    };
    // What the tree must learn before it can tell anything about this name.
    std::optional<Slice> missing(InodeId dir, const std::string& name) const;
    // `names`: what the shard has answered after missing() had returned the slice.
    void learn(const Slice& slice, const std::vector<shard::LeasedName>& names);
    // Forgets a directory, and returns what the client's caches must drop.
    std::vector<shard::Notice> release(InodeId dir);
    void disown(InodeId file) { owned_.erase(file); }

    Local<shard::Lookup> answer(const shard::Lookup&) const;
    Local<shard::ReadDir> answer(const shard::ReadDir&) const; // if all names fit into the first reply
    Local<shard::GetAttr> answer(const shard::GetAttr&) const;
    Local<shard::GetXattr> answer(const shard::GetXattr&) const;
    Local<shard::ListXattr> answer(const shard::ListXattr&) const;

    Local<shard::CommitFile> decide(const shard::CommitFile&, Wall now);
    Local<shard::EditContent> decide(const shard::EditContent&, Wall now);
    Local<shard::SetAttr> decide(const shard::SetAttr&, Wall now);
    Local<shard::Symlink> decide(const shard::Symlink&, Wall now);
    Local<shard::MakeDirHere> decide(const shard::MakeDirHere&, Wall now);
    Local<shard::RemoveDirHere> decide(const shard::RemoveDirHere&, Wall now);
    Local<shard::Unlink> decide(const shard::Unlink&, Wall now);
    Local<shard::RenameHere> decide(const shard::RenameHere&, Wall now);
    Local<shard::LinkHere> decide(const shard::LinkHere&, Wall now);

    // A file with blocks is committed by a request of its own. The tree decides nothing about its name until fill() is called.
    // False: the name is not a free one in a leased directory.
    bool reserve(InodeId dir, const std::string& name);
    void fill(InodeId dir, const std::string& name, const shard::CommitFile::Reply& file);

private:
    // None: the tree cannot tell. An empty id: the name is free.
    std::optional<InodeId> find(InodeId dir, const std::string& name) const;
    Attributes* attributesOf(InodeId inode); // null: not owned
    void add(InodeId dir, const std::string& name, InodeId target, Wall now);
    void remove(InodeId dir, const std::string& name, Wall now);
    void dropLink(InodeId inode, Wall now);
    Attributes& make(InodeId dir, const std::string& name, InodeId inode, u32 mode, u32 uid, u32 gid, Wall now);

    struct Owned {
        Attributes attributes;
        InodeId dir; // where its names are
    };
    struct Taken {
        u32 bits = 0;        // of a hash, that number its slice
        std::set<u64> known; // the first hashes of slices
        u64 taking = 0;
    };
    // None of the unordered maps is ever iterated. A name that is reserved, or that the coordinator has locked, has an empty id.
    std::unordered_map<InodeId, std::map<std::string, InodeId>> dirs_;
    std::unordered_map<InodeId, Owned> owned_; // includes the leased directories
    std::unordered_map<InodeId, Taken> taken_;
    std::size_t names_ = 0, slices_ = 0;
    u64 takings_ = 0;
};

} // namespace skua::client
