// TimedCommits: commits files that stay open, as the policy `commit` of their directory says.
//
// A file has the policy with which it was last opened for writing. A timed commit is the same as that of fsync(), but no program
// waits for it. If it fails, the changes stay in memory, and it is tried again. It never comes between the parts of one write,
// because an append of another client could then land between them. It belongs to the thread of its Vfs.
#pragma once

#include "client/vfs/nodes.h"

namespace skua::vfs {

class Vfs;

class TimedCommits {
public:
    TimedCommits(Vfs& vfs, Event& stop) : vfs_(vfs), stop_(stop) {}

    void opened(const NodePtr& node, bool appends);
    void changed(const NodePtr& node, bool append = false);
    void committed(const Node& node) { due_.erase(node.ino); }

private:
    struct Due {
        std::weak_ptr<Node> node;
        u64 at = 0;
    };
    void commitIn(const NodePtr& node, u64 ns);
    Task<> run();
    Task<> commit(NodePtr node);

    Vfs& vfs_;
    Event& stop_;
    std::map<u64, Due> due_; // by Node::ino
    bool running_ = false;
};

} // namespace skua::vfs
