#include "client/vfs/locks/closed_holders.h"

#include "client/vfs/vfs.h"
#include "core/base/backoff.h"

namespace skua::vfs {

namespace {

constexpr u64 kAwaitHoldersFor = 30 * kSecond;
constexpr u64 kFirstAskAgain = kMillisecond / 2, kLongestAskAgain = 32 * kMillisecond;

} // namespace

Task<> ClosedHolders::awaitRelease(const Call& call, NodePtr node, FileLock wanted) {
    wanted.client = vfs_.client.options.client;
    const u64 until = vfs_.clock.now().value + kAwaitHoldersFor;
    const auto patient = [&] { return !call.gone() && !call.interrupted() && vfs_.clock.now().value < until; };
    while (node->locks && lockHolderHere(vfs_, *node, wanted) && patient()) {
        const bool closing = co_await vfs_.front.stillClosing(node->locks);
        if (!closing) break;
    }
    if (lockHolderHere(vfs_, *node, wanted) || node->oursAlone()) co_return;
    u64 question = 0;
    for (Backoff pauses(kFirstAskAgain, kLongestAskAgain); patient();) {
        question = co_await vfs_.client.metadata.locks.askHolders(node->id, wanted, question);
        if (question == 0) break;
        co_await sleepFor(vfs_.clock, pauses.next());
    }
}

void ClosedHolders::asked(InodeId inode, u64 question) {
    if (answering_.emplace(inode, question).second) vfs_.start(answer(inode, question));
}

Task<> ClosedHolders::answer(InodeId inode, u64 question) {
    bool closing = false;
    const auto known = vfs_.locksOfFiles.find(inode);
    if (auto locks = known == vfs_.locksOfFiles.end() ? nullptr : known->second.lock())
        closing = co_await vfs_.front.stillClosing(std::move(locks));
    co_await vfs_.client.metadata.locks.answer(inode, question, closing);
    answering_.erase({inode, question});
}

} // namespace skua::vfs
