// DiskIo: every access to one disk goes through here, so that a disk that hangs stops nothing else in the process.
//
// Calls that block run on a few threads of this disk. Reads, writes and syncs of segments go to an io_uring on one more thread of
// this disk. The process's ring cannot take them: io_uring first tries a request on the submitting thread, where the file system
// may wait for its journal. IOSQE_ASYNC avoids that, but all disks would share the ring's workers, and the kernel may queue
// writes to different files behind each other there. The only disk of a process uses the process's ring, which saves two thread
// switches.
//
// DiskIo also knows how long the oldest access has waited, and how fast the disk is. Only start() may be called from another
// thread than the ring's.
#pragma once

#include <array>
#include <functional>
#include <list>
#include "core/async/buffer.h"
#include "core/async/loops.h"
#include "core/async/offload.h"
#include "core/base/pace.h"

namespace skua::blocks {

// A kLong access may take any time, so it says nothing about the disk.
enum class Access : u8 { kRead, kWrite, kLong };

class DiskIo {
public:
    explicit DiskIo(Ring& ring); // Nothing may be under way at its end.
    DiskIo(const DiskIo&) = delete;

    // Starts the disk's own ring. Without this call, the process's ring is used.
    Result<> start();

    // Fills all parts, or fails with Io.
    Task<Result<>> readAll(int fd, std::vector<iovec> into, u64 at) { return transfer(Access::kRead, fd, std::move(into), at); }
    // Writes all parts, one behind the other, or fails. There are at most 1,024, and they outlive the task.
    Task<Result<>> writeAll(int fd, const std::vector<Buffer>& parts, u64 at);
    Task<Result<>> writeAll(int fd, std::vector<Buffer>&& parts, u64 at) = delete; // The task would outlive a temporary.
    Task<Result<int>> sync(int fd);                                                // as Ring::sync()
    // Runs a call that blocks, and returns its result. Unavailable: the disk is closed, and the call was not made.
    template <class T = Ok>
    Task<Result<T>> run(Access access, std::type_identity_t<std::function<Result<T>()>> call) {
        if (closed_) co_return Error(Code::Unavailable, "stopping");
        const UnderWay counted(*this, access);
        std::optional<Result<T>> result;
        auto job = offload_.run([&] { result.emplace(call()); });
        co_await job;
        co_return std::move(*result);
    }
    // Refuses further calls of run(), waits for all that is under way, and then runs `last`.
    Task<> close(std::function<void()> last);
    bool closed() const { return closed_; }

    // The owner calls this once a second. Waits are counted in these ticks, so the time in which the machine slept does not
    // count.
    void tick() { ticks_++; }
    // Of the oldest access of this kind that is under way.
    u64 waitedNs(Access access) const;
    // Of readAll(), writeAll() and sync(), compared with a hard disk.
    const PaceMeter& meter() const { return meter_; }

private:
    class UnderWay {
    public:
        UnderWay(DiskIo& io, Access access)
            : io_(io), list_(io.began_[static_cast<std::size_t>(access)]), place_(list_.insert(list_.end(), io.ticks_)) {}
        ~UnderWay() {
            list_.erase(place_);
            if (io_.closed_) io_.ended_.pulse();
        }
        UnderWay(const UnderWay&) = delete;

    private:
        DiskIo& io_;
        std::list<u64>& list_;
        const std::list<u64>::iterator place_;
    };
    Task<Result<>> transfer(Access access, int fd, std::vector<iovec> parts, u64 at);
    // `begin` starts the Operation on the ring that it is given.
    template <class Begin>
    Task<Result<int>> submit(Access access, u64 reference_ns, Begin begin);

    Ring& ring_;
    Offload offload_;
    std::array<std::list<u64>, 3> began_; // by Access: the tick of each access that is under way, oldest first
    u64 ticks_ = 0;
    PaceMeter meter_;
    bool closed_ = false;
    Event ended_; // an access has ended after close()

    std::optional<Loops> own_;
};

} // namespace skua::blocks
