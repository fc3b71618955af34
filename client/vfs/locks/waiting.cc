#include "client/vfs/locks/waiting.h"

#include "client/vfs/vfs.h"
#include "core/base/backoff.h"

namespace skua::vfs {

namespace {

constexpr u64 kFirstPause = 2 * kMillisecond, kLongestPause = 64 * kMillisecond;
constexpr u32 kOftenAsked = 16;                    // if more wait, each asks less often
constexpr u64 kSurelyCircular = 8 * kLongestPause; // by then everybody who waits has looked again
constexpr u64 kLookForSignals = 20 * kMillisecond;

// While a program waits.
class InLine {
public:
    InLine(Vfs& vfs, const FileLock& wanted) : waits_(vfs.lockWaits), owner_(wanted.owner) { waits_.waiting++; }
    ~InLine() {
        waits_.waiting--;
        waits_.on.erase(owner_);
    }
    InLine(const InLine&) = delete;

private:
    LockWaits& waits_;
    const u64 owner_;
};

// One request of the shard. It goes on if the program has gone.
struct Attempt {
    Event done;
    Result<> result = Ok{};
    LockWish wish;
};

Task<> attempt(Vfs& vfs, NodePtr node, FileLock wanted, LockCaller caller, std::shared_ptr<Attempt> one) {
    one->result = co_await setLock(vfs, node, wanted, caller, &one->wish);
    one->done.set();
}

// Busy: the program has got a signal.
Task<Result<>> attemptUnlessInterrupted(Vfs& vfs, Call& call, NodePtr node, FileLock wanted, LockCaller caller) {
    const auto one = std::make_shared<Attempt>();
    vfs.start(attempt(vfs, node, wanted, caller, one));
    while (!one->done.isSet()) {
        auto waiting = one->done.wait(vfs.clock, kLookForSignals);
        (void)co_await waiting;
        const bool gone = call.gone() || (call.interrupted() && wanted.type != LockType::kNone);
        if (!gone || one->wish.decided) continue;
        one->wish.dropped = true;
        co_return Error(Code::Busy);
    }
    co_return one->result;
}

// Deadlock: programs here have waited for each other for a while. Only of fcntl(), as in Linux.
bool circular(Vfs& vfs, const Node& node, const FileLock& wanted, u64& since) {
    auto& waits = vfs.lockWaits;
    if (const FileLock* holder = lockHolderHere(vfs, node, wanted)) waits.on[wanted.owner] = holder->owner;
    else waits.on.erase(wanted.owner);
    const u64 now = vfs.clock.now().value;
    if (!waits.circular(wanted.owner)) since = now;
    return now - since >= kSurelyCircular;
}

Task<Result<>> waitFor(Vfs& vfs, Call& call, NodePtr node, FileLock wanted, LockCaller caller) {
    if (vfs.lockWaits.waiting >= LockWaits::kMostWaiting)
        co_return Error(Code::TooLarge, "too many programs of this mount wait for locks");
    if (call.gone() || !node->locks) co_return Error(Code::Busy); // it was killed, and has closed the file
    const InLine in_line(vfs, wanted);
    const std::shared_ptr<LocksOfFile> locks = node->locks;
    wanted.client = vfs.client.options.client;
    u64 since = vfs.clock.now().value;
    for (u64 attempt = 0;; attempt++) {
        const Backoff pauses(kFirstPause, kLongestPause * (1 + vfs.lockWaits.waiting / kOftenAsked));
        auto released = locks->released.wait(vfs.clock, pauses.after(attempt));
        (void)co_await released;
        if (call.interrupted() || call.gone()) co_return Error(Code::Busy);
        if (wanted.kind == LockKind::kRange && circular(vfs, *node, wanted, since)) co_return Error(Code::Locked);
        if (lockHolderHere(vfs, *node, wanted)) continue;
        auto set = co_await attemptUnlessInterrupted(vfs, call, node, wanted, caller);
        if (set.code() != Code::Conflict) co_return set;
    }
}

Task<Result<>> attemptAfterCloses(Vfs& vfs, Call& call, NodePtr node, FileLock wanted, LockCaller caller) {
    co_await vfs.closedHolders.awaitRelease(call, node, wanted);
    if (call.gone() || call.interrupted()) co_return Error(Code::Conflict);
    auto set = co_await attemptUnlessInterrupted(vfs, call, node, wanted, caller);
    co_return set.code() == Code::Busy ? Error(Code::Conflict) : set; // a call that does not block has no EINTR
}

} // namespace

Task<Result<>> acquireLock(Vfs& vfs, Call& call, NodePtr node, FileLock wanted, LockCaller caller, bool waits) {
    const auto done = co_await attemptUnlessInterrupted(vfs, call, node, wanted, caller);
    if (done.code() != Code::Conflict) co_return done;
    // A flock() that changes a lock gives up the old one first: else two programs that do so would wait for each other.
    if (wanted.kind == LockKind::kWhole) (void)co_await releaseLocks(vfs, node, wanted.kind, wanted.owner, caller);
    if (waits) co_return co_await waitFor(vfs, call, node, wanted, caller);
    co_return co_await attemptAfterCloses(vfs, call, node, wanted, caller);
}

Task<Result<std::optional<FileLock>>> findLock(Vfs& vfs, const Call& call, NodePtr node, FileLock wanted) {
    const auto holder = co_await lockHolder(vfs, node, wanted);
    if (!holder || !*holder) co_return holder;
    co_await vfs.closedHolders.awaitRelease(call, node, wanted);
    co_return co_await lockHolder(vfs, node, wanted);
}

} // namespace skua::vfs
