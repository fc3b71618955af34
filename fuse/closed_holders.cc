#include "fuse/closed_holders.h"

#include <algorithm>
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

constexpr u64 kAwaitHoldersFor = 30 * kSecond;
constexpr u64 kAnswerAfter = 200 * kMillisecond; // at the latest; the shard waits for ten times as long
constexpr u64 kQueuedRequestsArrive = 2 * kMillisecond;
constexpr int kRoundsOfReads = 3; // read-ahead may be queued, too, and RELEASE behind it
constexpr u64 kFirstAskAgain = kMillisecond / 2, kLongestAskAgain = 32 * kMillisecond;

// A program has closed a descriptor of a handle that has locks, and RELEASE has not arrived. `also` must hold for that handle.
template <class Condition>
bool anyFlushed(const OpenFiles& files, const LocksOfFile& locks, Condition also) {
    return std::ranges::any_of(locks.byHandle, [&](const auto& one) {
        const FileHandle* handle = files.find(one.first);
        return handle && handle->flushed && also(one.first);
    });
}

bool anyReleasing(const OpenFiles& files, const LocksOfFile& locks) {
    return std::ranges::any_of(locks.byHandle, [&](const auto& one) { return !files.find(one.first); });
}

} // namespace

// False: the locks that are left belong to files that were open when this was called.
Task<bool> ClosedHolders::stillClosing(std::shared_ptr<LocksOfFile> locks) {
    const OpenFiles& files = mount_.openFiles;
    const u64 until = mount_.clock.now().value + kAnswerAfter;
    for (int round = 0; round < kRoundsOfReads && anyFlushed(files, *locks, [](u64) { return true; }); round++) {
        const u64 last = files.lastRead();
        for (bool delayed = true; delayed;) {
            delayed = anyFlushed(files, *locks, [&](u64 handle) { return files.delayRelease(handle, last); });
            if (delayed && mount_.clock.now().value >= until) co_return true;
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

Task<> ClosedHolders::awaitRelease(NodePtr node, FileLock wanted, const std::function<bool()>& gone) {
    wanted.client = mount_.client.options.client;
    const u64 until = mount_.clock.now().value + kAwaitHoldersFor;
    const auto patient = [&] { return !gone() && mount_.clock.now().value < until; };
    while (node->locks && lockHolderHere(mount_, *node, wanted) && patient()) {
        const bool closing = co_await stillClosing(node->locks);
        if (!closing) break;
    }
    if (lockHolderHere(mount_, *node, wanted) || node->pending || node->dropped) co_return Ok{};
    u64 question = 0;
    for (u64 pause = kFirstAskAgain; patient(); pause = std::min(2 * pause, kLongestAskAgain)) {
        question = co_await mount_.client.metadata.locks().askHolders(node->id, wanted, question);
        if (question == 0) break;
        Sleep nap(mount_.clock, pause);
        co_await nap;
    }
    co_return Ok{};
}

void ClosedHolders::asked(InodeId inode, u64 question) {
    if (answering_.emplace(inode, question).second) mount_.start(answer(inode, question));
}

Task<> ClosedHolders::answer(InodeId inode, u64 question) {
    bool closing = false;
    const auto known = mount_.locksOfFiles.find(inode);
    if (auto locks = known == mount_.locksOfFiles.end() ? nullptr : known->second.lock())
        closing = co_await stillClosing(std::move(locks));
    co_await mount_.client.metadata.locks().answer(inode, question, closing);
    answering_.erase({inode, question});
    co_return Ok{};
}

} // namespace skua::fuse
