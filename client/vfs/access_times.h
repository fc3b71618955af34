// Access times, as `relatime` has them: reading moves atime if the file was changed since it was last read, or if that is two
// days ago. This mount shows the new time at once; the servers hear of it some seconds later, many files together.
//
// Reading never moves ctime. Shards below level 6 cannot store atime without it, so until then only this mount shows the time.
// Each new time costs a commit, so there are fewer reasons than in the kernel: a newer ctime is none, and a nightly backup
// moves atime only every other night.
#pragma once

#include <functional>
#include <map>
#include "client/vfs/nodes.h"
#include "core/async/sync.h"

namespace skua::vfs {

class Vfs;

class AccessTimes {
public:
    // Sends the rest when `stop` is set; done() comes then.
    AccessTimes(Vfs& vfs, Event& stop) : vfs_(vfs), stop_(stop) { done_.set(); }

    // A program read its bytes, its names or its target, through a descriptor that has `flags` (O_NOATIME).
    void read(const NodePtr& node, int flags = 0);
    // A program opened it, and the kernel may have the bytes: we would not hear of the reads.
    void openedWithPages(const NodePtr& node, int flags);
    // The same as read(), where the kernel does not say whether the descriptor has O_NOATIME by now. closed() decides.
    void probablyRead(const NodePtr& node);
    // `flags`: those that the descriptor had in the end.
    void closed(const NodePtr& node, int flags);
    // A program has set it.
    void forget(const Node& node) { waiting_.erase(node.id.value); }
    // What programs here see.
    Wall of(const Node& node) const;
    Event& done() { return done_; }

    // Flags of the mount as the kernel has them (MS_NOATIME ...).
    std::function<unsigned long()> flags = [] { return 0ul; };

private:
    struct Waiting {
        Wall at;
        std::weak_ptr<Node> node;
        bool certain = true;
    };
    bool allowed(bool directory); // by the flags, which `mount -o remount` may have changed
    Task<> sendLater();
    Task<> sendAll();
    Task<> send(u64 id, Semaphore& turns);

    Vfs& vfs_;
    Event& stop_;
    Event done_; // nothing is being sent
    std::map<u64, Waiting> waiting_;
    unsigned long flagsNow_ = 0;
    u64 flagsUntil_ = 0;
};

} // namespace skua::vfs
