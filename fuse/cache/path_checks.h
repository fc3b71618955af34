// PathChecks: whether the directories through which the kernel has found a node still have their names.
//
// While the watch of a shard is alive, the kernel uses the names of directories for 10 s (caches.h). But a watch can stop without
// a sign, and a call that opens or changes something must not act on an old directory for that long. So before such a call, and
// before a lookup, the mount confirms the names above the node that are older than kPathTimeout, all in one round trip.
//
// If a name is wrong, or its shard does not answer within a second, the kernel is told to forget it, and the call is refused as
// Stale. The kernel then looks the whole path up again and repeats the call, once. The repeated call is not checked. A program
// that has named the directory by a descriptor, or works in it, therefore notices nothing.
#pragma once

#include <sys/types.h>
#include <map>
#include "fuse/cache/kernel_node.h"

namespace skua::fuse {

class Mount;

// For so long, the name of a directory or symlink is trusted without a word from its shard.
inline constexpr u64 kPathTimeout = 100 * kMillisecond;

class PathChecks {
public:
    explicit PathChecks(Mount& mount) : mount_(mount) {}

    // Before the last request of a call, which names this node. True: the call repeats one that this class has refused.
    Task<Result<bool>> beforeUse(NodePtr node, pid_t caller);
    // Before a name is looked up or used, if the same call may send more requests.
    Task<Result<>> beforeLookup(NodePtr dir, std::string name, pid_t caller);
    void foundNothing(InodeId dir, const std::string& name, pid_t caller); // after that lookup
    // The thread's call was refused as stale for another reason.
    void refusedElsewhere(pid_t caller);

private:
    static constexpr std::size_t kMostThreads = 10'000;
    enum class Stage : u8 { kUnchecked, kToRefuse, kRefused, kRefusedElsewhere };
    struct Thread {
        Stage stage{};
        u64 until = 0;
    };
    Stage stageOf(pid_t caller) const;
    void note(pid_t caller, Stage stage);
    Error refuse(pid_t caller);
    bool needsCheck(const NodePtr& dir) const;
    std::vector<NodePtr> dueAbove(const Node& node) const;
    Task<> confirm(NodePtr dir);
    Task<bool> confirmAll(std::vector<NodePtr> due);

    Mount& mount_;
    std::map<pid_t, Thread> threads_;
};

} // namespace skua::fuse
