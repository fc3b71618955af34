#include "fuse/cache/unlocking.h"

#include <algorithm>
#include "core/async/loops.h"
#include "core/base/machine.h"
#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

bool dueAtUnlock(const Mount& mount, const Node& node) {
    if (!node.content || node.content->stream() || (node.pending() && mount.options.drop_on_kill)) return false;
    return node.pending() || node.content->dirty() || node.deferred.any();
}

// The other files that these processes have changed through a mapping.
Task<std::set<u64>> changedInMemory(Mount& mount, NodePtr locked, std::set<pid_t> processes) {
    std::set<u64> editable, changed;
    for (const auto& [_, handle] : mount.openFiles.all())
        if (handle->edits() && handle->node() != locked) editable.insert(handle->node()->ino);
    if (editable.empty() || !mount.notifier) co_return changed;
    auto look = mount.notifier->run([&] {
        for (const pid_t pid : processes) changed.merge(callers::dirtyMappings(pid, editable));
    });
    co_await look;
    co_return changed;
}

constexpr u64 kAnswerAfter = 200 * kMillisecond; // limits each wait; the shard waits ten times as long
constexpr u64 kQueuedRequestsArrive = 2 * kMillisecond;
constexpr int kRoundsOfReads = 3; // read-ahead may be queued, too, and RELEASE behind it

// A program has closed a descriptor of a handle that has locks, and RELEASE has not arrived. `also` must hold for that handle.
template <class Condition>
bool anyFlushed(const OpenFiles& files, const vfs::LocksOfFile& locks, Condition also) {
    return std::ranges::any_of(locks.byHandle, [&](const auto& one) {
        const FileHandle* handle = files.find(one.first);
        return handle && handle->flushed && also(one.first);
    });
}

bool anyReleasing(const OpenFiles& files, const vfs::LocksOfFile& locks) {
    return std::ranges::any_of(locks.byHandle, [&](const auto& one) { return !files.find(one.first); });
}

// Other loops pass large answers to the kernel (fuse/kernel/queue.h), and only then has a read ended there. A loop submits such
// an answer after the jobs of its turn, so this waits for two turns of each.
Task<> awaitTurns(Loops& loops, std::shared_ptr<Event> done) {
    for (int turn = 0; turn < 2; turn++) {
        TaskGroup each;
        for (u64 key = 0; key < kMostLoops; key++) each.spawn(loops.run([] {}, key));
        (void)co_await each.all();
    }
    done->set();
}

// False: a loop has not had its turns in time.
Task<bool> answersReachKernel(Mount& mount) {
    Loops* loops = mount.client.loops;
    if (!loops || loops->jobs() == 0) co_return true;
    const auto done = std::make_shared<Event>();
    mount.start(awaitTurns(*loops, done));
    auto waiting = done->wait(mount.clock, kAnswerAfter);
    co_return co_await waiting;
}

} // namespace

Task<> Unlocking::prepare(NodePtr node, LockKind kind, Writers writers) {
    if (kind == LockKind::kRange && mount_.client.metadata.locks.leased(node->id)) {
        Deferred& deferred = deferred_[node->id];
        deferred.node = node;
        deferred.writers.processes.merge(writers.processes);
        deferred.writers.anybody |= writers.anybody;
    } else {
        (void)co_await commitWrites(std::move(node), std::move(writers));
    }
}

// The client calls this. The work is a task of the mount, so that the mount waits for it before it ends.
Task<> Unlocking::leaseEnds(InodeId inode) {
    auto deferred = deferred_.extract(inode);
    if (!deferred) co_return;
    const auto done = std::make_shared<Event>();
    mount_.start(commitDeferred(std::move(deferred.mapped()), done));
    auto waiting = done->wait();
    (void)co_await waiting;
}

Task<> Unlocking::commitDeferred(Deferred deferred, std::shared_ptr<Event> done) {
    const NodePtr node = deferred.node.lock();
    const bool mapped = co_await commitWrites(node, deferred.writers);
    // Other writes were committed at their unlock. What is left belongs to a transaction that is still running.
    if (mapped && kernel(node).editors > 0) {
        const auto written = co_await mount_.vfs.commits.makeDurable(node);
        // Later it would go over what the next program writes under its lock. A program that still has its lock may try again.
        const auto exclusive = [](const FileLock& lock) { return lock.type == LockType::kExclusive; };
        const bool held = std::ranges::any_of(mount_.client.metadata.locks.of(node->id), exclusive);
        if (!written && !held) co_await mount_.vfs.commits.giveUp(node, written.error());
    }
    done->set();
}

// `locked` is null if the mount has forgotten the file.
Task<bool> Unlocking::commitWrites(NodePtr locked, Writers writers) {
    bool in_mapping = locked && writers.anybody;
    if (in_mapping) co_await mount_.caches.writeBack(locked);
    else if (locked) in_mapping = co_await mount_.caches.writeBackIfMapped(locked, writers.processes);
    writers.processes.erase(0);
    const std::set<u64> mapped = co_await changedInMemory(mount_, locked, writers.processes);
    std::map<u64, NodePtr> others;
    for (const auto& [_, handle] : mount_.openFiles.all()) {
        const NodePtr& node = handle->node();
        if (node == locked || !handle->writes() || handle->opener() == 0) continue;
        const auto opened = [opener = handle->opener()](pid_t pid) { return callers::sameGroup(pid, opener); };
        if (mapped.contains(node->ino) || (dueAtUnlock(mount_, *node) && std::ranges::any_of(writers.processes, opened)))
            others[node->ino] = node;
    }
    for (const auto& other : others) {
        if (mapped.contains(other.first)) co_await mount_.caches.writeBack(other.second);
        (void)co_await mount_.vfs.commits.makeDurable(other.second); // its close() tries again, and reports a failure
    }
    co_return in_mapping;
}

// False: the locks that are left belong to files that were open when this was called.
Task<bool> Unlocking::stillClosing(std::shared_ptr<vfs::LocksOfFile> locks) {
    const OpenFiles& files = mount_.openFiles;
    const u64 until = mount_.clock.now().value + kAnswerAfter;
    for (int round = 0; round < kRoundsOfReads && anyFlushed(files, *locks, [](u64) { return true; }); round++) {
        const u64 last = files.lastRead();
        for (bool delayed = true; delayed;) {
            delayed = anyFlushed(files, *locks, [&](u64 handle) { return files.delayRelease(handle, last); });
            if (delayed && mount_.clock.now().value >= until) co_return true;
            if (!delayed) {
                const bool reached = co_await answersReachKernel(mount_);
                if (!reached) co_return true;
            }
            auto released = locks->released.wait(mount_.clock, kQueuedRequestsArrive);
            (void)co_await released;
        }
    }
    while (anyReleasing(files, *locks)) {
        if (mount_.clock.now().value >= until) co_return true;
        auto released = locks->released.wait(mount_.clock, kQueuedRequestsArrive);
        (void)co_await released;
    }
    co_return false;
}

} // namespace skua::fuse
