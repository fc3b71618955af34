// Caches: how long the kernel and the mount trust names and attributes, and how they drop them when other clients change them.
//
// While the watch of a shard is alive (client/meta/watches.h), they are trusted for 10 s, otherwise for one second. open() and
// locks do not depend on any of this: they ask the shard (names.h).
#pragma once

#include <list>
#include <set>
#include "fuse/cache/kernel_node.h"

namespace skua::fuse {

class Mount;

class Caches {
public:
    explicit Caches(Mount& mount) : mount_(mount) {}

    // Seconds, for a reply to the kernel.
    double attributeTimeout(Node& node);
    double nameTimeout(const Node& node) const;
    // The kernel asks for the attributes before it uses them again.
    void forgetAttributes(Node& node);

    // The kernel does not check its pages before it uses them for a mapping, sendfile() or copy_file_range(). So this drops the
    // pages of an open file if it has another generation now.
    void follow(const NodePtr& node);
    // The same for open files of one shard, which sends notices only for 30 s after a look.
    Task<> followAll(std::vector<NodePtr> nodes);
    // The kernel drops the pages of a file that has these attributes now.
    Task<Result<>> showAnew(NodePtr node, Attributes now);
    // A program has got a lock on this file. Afterwards no name, attribute or page is older than that moment, except for the
    // pages of files with locks.
    Task<> catchUp(NodePtr locked);

    // The kernel sends what programs have written through shared mappings. It also drops all pages of the file: a driver cannot
    // ask for less. The caller must not hold the node's lock.
    Task<> writeBack(NodePtr node);
    // The same, unless /proc shows that neither these processes nor those that opened the file have mapped it.
    // True: one of them may have mapped it.
    Task<bool> writeBackIfMapped(NodePtr node, std::set<pid_t> processes);

    // Another client has changed the node or the name, or perhaps any name in the shard.
    void changed(Node& node);
    void changed(const Name& name, InodeId target);
    void missed(ShardId shard);

private:
    bool expiresNames() const; // False: this kernel cannot do that safely.
    void expire(const Name& name);
    Task<> tellKernel();
    Task<> dropOldPages(NodePtr node);
    bool follows(const Node& node) const;
    Task<> awaitFollowed(NodePtr node, u64 until);
    Task<> removeIfStale(NodePtr node, Name name);

    Mount& mount_;
    std::set<std::pair<u64, std::string>> toExpire_; // the directory's number, and a name in it
    u64 roundsBegun_ = 0, roundsTold_ = 0;           // of tellKernel(); they differ while it runs
    Event told_;
    std::list<NodePtr> followed_;
};

} // namespace skua::fuse
