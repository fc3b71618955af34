// What the file system needs to know from its front end: Call describes one call of a program, and Front hears of changes.
//
// The defaults suit a front end that caches nothing and serves one program. The mount overrides them, because the kernel caches
// names, attributes and pages. The file system calls all of them on its own thread.
#pragma once

#include <sys/types.h>
#include "client/vfs/nodes.h"

namespace skua::vfs {

struct Caller {
    uid_t uid = 0;
    gid_t gid = 0;
    pid_t pid = 0; // of the thread
    u32 umask = 0; // in calls that make an inode
};

// A Call must outlive the task that it is passed to.
class Call {
public:
    explicit Call(Caller caller) : caller_(caller) {}
    Call(const Call&) = default;
    virtual ~Call() = default;
    const Caller& caller() const { return caller_; }
    pid_t pid() const { return caller_.pid; }
    uid_t uid() const { return caller_.uid; }

    // Nobody waits for the result any more, and the bytes of a write are no longer valid.
    virtual bool gone() const { return false; }
    // The caller has got a signal. Only waiting for a lock ends because of that.
    virtual bool interrupted() const { return false; }
    // A change of the file's bytes removes its setuid and setgid bits.
    virtual bool takesPrivileges() const { return uid() != 0; }

    // The front end may have found the node by names from a cache, so these must be checked (name_checks.h).
    virtual bool cachesNames() const { return false; }
    // True if this call repeats one that was refused as stale. `target` is the new name of a link, and otherwise empty.
    virtual bool repeated(const std::string& /*target*/) { return true; }
    virtual void refusedAsStale(std::string /*target*/) {}
    virtual bool hasOpen(const Node&) const { return false; }

private:
    Caller caller_;
};

class Front {
public:
    virtual ~Front() = default;
    // A front end may keep its own fields in a class that it derives from Node.
    virtual NodePtr newNode() { return std::make_shared<Node>(); }

    // What the front end has cached of the node is out of date.
    virtual void attributesChanged(Node&) {}
    virtual void sizeChanged(Node&) {}
    virtual void bytesChanged(Node&) {}
    virtual void changesDiscarded(const NodePtr&) {}
    // The node's attributes are those of a commit now. It has replaced the whole content, or has edited the content `before`.
    virtual void committedWhole(Node&) {}
    virtual void committedEdit(const NodePtr&, const Attributes& /*before*/) {}
    // A file is being opened, and its attributes have just been fetched. Returns whether cached bytes are still valid.
    // `anew`: the file has no uncommitted changes. `differs`: its size, time or mode had been others.
    virtual bool opened(Node&, bool /*anew*/, bool /*differs*/) { return true; }

    // Another client has changed an inode or a name, or may have changed any name in a shard.
    virtual void changedElsewhere(Node&) {}
    virtual void nameChanged(const Name&, InodeId /*target*/) {}
    virtual void namesChanged(ShardId) {}
    // Called every 20 seconds with the open files of each shard, which sends notices only for 30 s after a look.
    virtual void stillOpen(std::vector<NodePtr>) {}

    // A lock was granted on a file that has these attributes. `everything`: the caches of other files must catch up, too.
    virtual Task<Result<>> locked(NodePtr, Attributes, bool /*everything*/) { co_return Ok{}; }
    // An exclusive lock is about to end. `whole`: it may have covered the writes of any process to the file.
    virtual Task<> beforeUnlock(NodePtr, LockKind, LockCaller, bool /*whole*/) { co_return; }
    // False: all files that have these locks were open when this was called (locks/closed_holders.h).
    virtual Task<bool> stillClosing(std::shared_ptr<LocksOfFile>) { co_return false; }

    virtual bool sameProcess(pid_t a, pid_t b) { return a == b; }
    virtual bool inGroup(pid_t, gid_t) { return false; } // as one of its supplementary groups
    // The process that removes a name, for its past version.
    virtual Remover remover(client::Client& client, pid_t pid) {
        return client.metadata.names.remover(static_cast<u32>(pid), "skua");
    }
};

} // namespace skua::vfs
