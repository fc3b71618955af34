// The attributes of nodes: how long this client trusts what the servers have said, and how a call changes them.
//
// While the watch of a shard is alive (client/meta/watches.h), they are trusted for 10 s, otherwise for one second. The setuid
// and setgid bits of a file go when its bytes or its owner change, as on ext4.
#pragma once

#include <sys/stat.h>
#include "client/space/shared_question.h"
#include "client/vfs/front.h"

namespace skua::vfs {

class Vfs;

class AttributeCache {
public:
    explicit AttributeCache(Vfs& vfs) : vfs_(vfs) {}

    // Asks the servers, unless the node's attributes are fresh or ours.
    Task<Result<>> refresh(NodePtr node);
    Task<Result<>> refreshNow(NodePtr node); // however fresh they are
    struct stat statOf(const Node& node);    // with uncommitted changes
    // Nanoseconds for which attributes stay good after the shard has told them, and the seconds that are left of that.
    u64 last(InodeId inode) const;
    double fresh(const Node& node);
    // Nodes::tick() of the last notice from this shard.
    u64 lastNotice(ShardId shard) const;

    // The rest is for the other parts of the file system.
    void changed(const NodePtr& node) {
        changedHere(node);
        node->heardAt = 0;
    }
    void changedDir(InodeId dir);
    // Of what the servers hear with the next commit only: what they said before still holds.
    void changedHere(const NodePtr& node);
    // `dir` has one name more or less since `when`, by one operation of its shard: it knows nothing newer of the times.
    void newIn(InodeId dir, Wall when);
    void heardNow(const NodePtr& node, const Attributes& attributes);
    // With the node's lock: changes them here, if they go with its commit, else at the servers. It sets `set.inode`.
    Task<Result<>> set(NodePtr node, shard::SetAttr set);
    void noticed(const shard::Notice& notice);
    void missed(ShardId shard);

private:
    void doubt(Node& node, bool has_no_xattrs);

    Vfs& vfs_;
    client::SharedQuestion rootAsked_;
    std::map<ShardId, u64> lastNotice_;
};

// A change of nothing only removes the setuid and setgid bits, as chown(-1, -1) does.
struct AttributeChange : shard::SetAttr { // The caller sets only the mode, the owner, atime and mtime.
    std::optional<u64> size;
};
// `file` is File::number(), or 0 for a call by path. A size that is set by path is committed at once, because no close follows.
Task<Result<>> changeAttributes(Vfs& vfs, Call& call, NodePtr node, AttributeChange change, u64 file = 0);
// Removes the setuid and setgid bits that `caller` may not leave. The caller holds the node's lock.
Task<Result<>> dropPrivileges(Vfs& vfs, NodePtr node, Caller caller);

} // namespace skua::vfs
