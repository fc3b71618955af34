#include "client/vfs/commit/timed_commits.h"

#include "client/vfs/vfs.h"

namespace skua::vfs {

namespace {
constexpr u64 kCommitTick = 200 * kMillisecond;
constexpr u64 kAppendsWait = kSecond - kCommitTick;
constexpr u64 kFailedCommitWaits = 10 * kSecond; // Each try may send all bytes again.
} // namespace

void TimedCommits::opened(const NodePtr& node, bool appends) {
    node->commitPolicy = vfs_.client.metadata.policies.lastOf(node->dir).commit;
    changed(node, appends);
}

void TimedCommits::changed(const NodePtr& node, bool append) {
    const u64 policy = node->commitPolicy;
    if (policy < kCommitAppends || (policy == kCommitAppends && !append) || !node->uncommitted()) return;
    // The next write may begin before the next tick, so the commit queues for the lock now.
    if (!node->writes.unfinished(vfs_.clock.now().value) && std::exchange(node->writes.overdue, false)) vfs_.start(commit(node));
    const u64 wait = append ? kAppendsWait : policy;
    commitIn(node, node->errors.failed() ? std::max(wait, kFailedCommitWaits) : wait);
}

void TimedCommits::commitIn(const NodePtr& node, u64 ns) {
    const u64 at = vfs_.clock.now().value + std::min(ns, kDay);
    Due& due = due_.try_emplace(node->ino, Due{node, at}).first->second;
    due = {node, std::min(due.at, at)};
    if (!stop_.isSet() && !std::exchange(running_, true)) vfs_.start(run());
}

Task<> TimedCommits::run() {
    while (!due_.empty()) {
        auto tick = stop_.wait(vfs_.clock, kCommitTick);
        const bool stopped = co_await tick;
        if (stopped) break;
        std::vector<NodePtr> ripe;
        const u64 now = vfs_.clock.now().value;
        std::erase_if(due_, [&](const auto& one) {
            const NodePtr node = one.second.node.lock();
            if (node && one.second.at <= now) ripe.push_back(node);
            return !node || one.second.at <= now;
        });
        for (const NodePtr& node : ripe) vfs_.start(commit(node));
    }
    running_ = false;
}

Task<> TimedCommits::commit(NodePtr node) {
    co_await vfs_.closes.earlier();
    Locked locked = co_await lock(node);
    node->writes.overdue = false;
    if (node->uses.handles() == 0 || !node->uncommitted() || (node->pending() && vfs_.options.drop_on_kill)) co_return;
    if (node->writes.unfinished(vfs_.clock.now().value)) {
        node->writes.overdue = true;
        commitIn(node, 0);
        co_return;
    }
    const auto done = co_await vfs_.commits.publishLocked(node);
    if (!done && node->uncommitted()) commitIn(node, kFailedCommitWaits);
    else if (!done) node->errors.lose(done.error()); // No later commit would report it.
    locked.unlock();
    if (done) (void)co_await vfs_.client.metadata.leases.settle(node->id.shard());
}

} // namespace skua::vfs
