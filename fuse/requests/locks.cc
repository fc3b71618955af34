// GETLK, SETLK, SETLKW: fcntl() locks, and flock() too. Who waits asks again and again, and at once when a program of this mount
// releases something. Unlike other requests these end with any signal.
#include "fuse/locks.h"
#include <sys/file.h>
#include <algorithm>
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

constexpr u64 kFirstPause = 2 * kMillisecond, kLongestPause = 64 * kMillisecond;
constexpr u32 kOftenAsked = 16;                    // if more wait, each asks less often
constexpr u64 kSurelyCircular = 8 * kLongestPause; // by then everybody who waits has looked again
constexpr u64 kLookForSignals = 20 * kMillisecond;

FileHandle& handleOf(const fuse_file_info* fi) { return *reinterpret_cast<FileHandle*>(fi->fh); }

LockType typeOf(int type) {
    if (type == F_UNLCK) return LockType::kNone;
    return type == F_WRLCK ? LockType::kExclusive : LockType::kShared;
}

FileLock rangeOf(const struct flock& asked, u64 owner) {
    FileLock lock;
    lock.kind = LockKind::kRange;
    lock.type = typeOf(asked.l_type);
    lock.owner = owner;
    lock.from = static_cast<u64>(asked.l_start);
    if (asked.l_len != 0) lock.to = lock.from + static_cast<u64>(asked.l_len);
    lock.pid = static_cast<u32>(asked.l_pid);
    return lock;
}

void fail(Request& request, const Error& error) {
    if (error.code == Code::Conflict) request.fail(EAGAIN);
    else if (error.code == Code::TooLarge) request.fail(ENOLCK);
    else request.fail(error);
}

// While a program waits.
class InLine {
public:
    InLine(Mount& mount, const FileLock& wanted) : waits_(mount.lockWaits), owner_(wanted.owner) { waits_.waiting++; }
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

Task<> attempt(Mount& mount, NodePtr node, FileLock wanted, LockCaller caller, std::shared_ptr<Attempt> one) {
    const std::shared_ptr<LockWish> wish(one, &one->wish);
    one->result = co_await setLock(mount, node, wanted, caller, wish);
    one->done.set();
    co_return Ok{};
}

// Busy: the program has got a signal.
Task<Result<>> attemptUnlessInterrupted(Mount& mount, Request& request, NodePtr node, FileLock wanted, LockCaller caller) {
    const auto one = std::make_shared<Attempt>();
    mount.start(attempt(mount, node, wanted, caller, one));
    while (!one->done.isSet()) {
        auto waiting = one->done.wait(mount.clock, kLookForSignals);
        (void)co_await waiting;
        const bool gone = request.answered() || (request.interrupted() && wanted.type != LockType::kNone);
        if (!gone || one->wish.decided) continue;
        one->wish.dropped = true;
        co_return Error(Code::Busy);
    }
    co_return one->result;
}

// Deadlock: programs here have waited for each other for a while. Only of fcntl(), as in Linux.
bool circular(Mount& mount, const Node& node, const FileLock& wanted, u64& since) {
    auto& waits = mount.lockWaits;
    if (const FileLock* holder = lockHolderHere(mount, node, wanted)) waits.on[wanted.owner] = holder->owner;
    else waits.on.erase(wanted.owner);
    const u64 now = mount.clock.now().value;
    if (!waits.circular(wanted.owner)) since = now;
    return now - since >= kSurelyCircular;
}

Task<Result<>> waitFor(Mount& mount, Request& request, NodePtr node, FileLock wanted, LockCaller caller) {
    if (mount.lockWaits.waiting >= kPlacesForLocks)
        co_return Error(Code::TooLarge, "too many programs of this mount wait for locks");
    if (request.answered() || !node->locks) co_return Error(Code::Busy); // it was killed, and has closed the file
    const InLine in_line(mount, wanted);
    const std::shared_ptr<LocksOfFile> locks = node->locks;
    wanted.client = mount.client.options.client;
    u64 since = mount.clock.now().value;
    for (u64 pause = kFirstPause;; pause = std::min(2 * pause, kLongestPause * (1 + mount.lockWaits.waiting / kOftenAsked))) {
        auto released = locks->released.wait(mount.clock, pause);
        (void)co_await released;
        if (request.interrupted() || request.answered()) co_return Error(Code::Busy);
        if (wanted.kind == LockKind::kRange && circular(mount, *node, wanted, since)) co_return Error(Code::Locked);
        if (lockHolderHere(mount, *node, wanted)) continue;
        auto set = co_await attemptUnlessInterrupted(mount, request, node, wanted, caller);
        if (set.code() != Code::Conflict) co_return set;
    }
}

Task<> awaitCloses(Mount& mount, const Request& request, NodePtr node, FileLock wanted) {
    const std::function<bool()> gone = [&request] { return request.answered() || request.interrupted(); };
    co_await mount.closedHolders.awaitRelease(node, wanted, gone);
    co_return Ok{};
}

Task<Result<>> attemptAfterCloses(Mount& mount, Request& request, NodePtr node, FileLock wanted, LockCaller caller) {
    co_await awaitCloses(mount, request, node, wanted);
    if (request.answered() || request.interrupted()) co_return Error(Code::Conflict);
    auto set = co_await attemptUnlessInterrupted(mount, request, node, wanted, caller);
    co_return set.code() == Code::Busy ? Error(Code::Conflict) : set; // a call that does not block has no EINTR
}

Task<> lock(Mount& mount, Request request, NodePtr node, FileLock wanted, LockCaller caller, bool waits) {
    // An unlock waits for the kernel to send changed pages, so the programs behind it must leave places in the queue for these.
    const bool takes = wanted.type != LockType::kNone;
    if (takes && mount.lockWaits.asking >= kPlacesForLocks + mount.options.depth / 2) {
        request.fail(ENOLCK);
        co_return Ok{};
    }
    mount.lockWaits.asking += takes;
    auto done = co_await attemptUnlessInterrupted(mount, request, node, wanted, caller);
    if (done.code() == Code::Conflict) {
        // A flock() that changes a lock gives up the old one first: else two programs that do so would wait for each other.
        if (wanted.kind == LockKind::kWhole) (void)co_await releaseLocks(mount, node, wanted.kind, wanted.owner, caller);
        if (waits) done = co_await waitFor(mount, request, node, wanted, caller);
        else done = co_await attemptAfterCloses(mount, request, node, wanted, caller);
    }
    mount.lockWaits.asking -= takes;
    if (done) request.ok();
    else if (done.code() == Code::Busy) request.fail(EINTR);
    else if (done.code() == Code::Locked) request.fail(EDEADLK);
    else fail(request, done.error());
    co_return Ok{};
}

Task<> find(Mount& mount, Request request, NodePtr node, FileLock wanted) {
    auto holder = co_await lockHolder(mount, node, wanted);
    if (holder && *holder) {
        co_await awaitCloses(mount, request, node, wanted);
        holder = co_await lockHolder(mount, node, wanted);
    }
    if (!holder) {
        fail(request, holder.error());
        co_return Ok{};
    }
    struct flock answer{};
    answer.l_type = F_UNLCK;
    if (const std::optional<FileLock>& there = *holder) {
        answer.l_type = there->type == LockType::kExclusive ? F_WRLCK : F_RDLCK;
        answer.l_start = static_cast<off_t>(there->from);
        answer.l_len = there->to == kLockToEnd ? 0 : static_cast<off_t>(there->to - there->from);
        // The number of a process on another machine would name some other one here.
        answer.l_pid = there->client == mount.client.options.client ? static_cast<pid_t>(there->pid) : 0;
    }
    request.lock(answer);
    co_return Ok{};
}

void startLock(Mount& mount, Request request, FileHandle& handle, const FileLock& wanted, bool waits) {
    handle.flushed = false;
    const LockCaller caller{handle.number, request.pid(), handle.opener};
    mount.start(lock(mount, std::move(request), handle.node, wanted, caller, waits));
}

} // namespace

void onGetlk(fuse_req_t req, fuse_ino_t, fuse_file_info* fi, struct flock* asked) {
    Mount& mount = Mount::of(req);
    mount.start(find(mount, Request(mount, req), handleOf(fi).node, rangeOf(*asked, fi->lock_owner)));
}

void onSetlk(fuse_req_t req, fuse_ino_t, fuse_file_info* fi, struct flock* asked, int waits) {
    Mount& mount = Mount::of(req);
    startLock(mount, Request(mount, req), handleOf(fi), rangeOf(*asked, fi->lock_owner), waits != 0);
}

void onFlock(fuse_req_t req, fuse_ino_t, fuse_file_info* fi, int operation) {
    Mount& mount = Mount::of(req);
    FileHandle& handle = handleOf(fi);
    FileLock wanted;
    wanted.owner = handle.number; // the kernel's number of an open file may soon be another one's
    wanted.type = operation & LOCK_UN ? LockType::kNone : operation & LOCK_EX ? LockType::kExclusive : LockType::kShared;
    Request request(mount, req);
    wanted.pid = static_cast<u32>(request.pid());
    startLock(mount, std::move(request), handle, wanted, !(operation & LOCK_NB));
}

} // namespace skua::fuse
