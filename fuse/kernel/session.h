// Session: a mounted file system whose requests travel over io_uring or /dev/fuse; libfuse 3.14, which has
// never heard of io_uring, mounts, parses options, decodes and dispatches.
//
//   kernel ── INIT, FORGET, INTERRUPT ── /dev/fuse ──┐
//          ── all else of CPU 0 ──────── Queue 0 ────┼─ fuse_session_process_buf ─ fuse_lowlevel_ops
//          ── all else of CPU 1 ──────── Queue 1 ────┘     fuse_reply_*() ─ custom writev ─ back there
//
// Where the kernel does not offer io_uring, one queue reads all of it from /dev/fuse instead; the file
// system cannot tell. Requests are handled on the thread of the ring. The Loops make large copies (queue.h).
#pragma once

#ifndef FUSE_USE_VERSION
#define FUSE_USE_VERSION 312
#endif
#include <fuse3/fuse_lowlevel.h>
#include <array>
#include <memory>
#include <span>
#include <string>
#include <vector>
#include "core/async/loops.h"
#include "core/base/result.h"
#include "fuse/kernel/queue.h"
#include "fuse/metrics.h"

namespace skua::fuse {

// Of each queue, beside those for `depth` requests: a program that waits for a lock keeps its place all the time, and the one
// that has the lock must still get through.
inline constexpr unsigned kPlacesForLocks = 256;

struct SessionOptions {
    std::string mountpoint;
    std::string libfuse;  // its options, as for -o
    bool io_uring = true; // false: /dev/fuse even where the kernel offers more
    unsigned depth = 64;  // requests in flight per queue; memory is used as it is touched
};

class Session {
public:
    // Mounts, and answers INIT. `user` is what fuse_req_userdata() gives to the operations. Serves as soon as
    // the ring runs. The rings of `loops` need sqe128, too. The Error says what to do.
    static Result<std::unique_ptr<Session>> make(Ring& ring, Loops& loops, const fuse_lowlevel_ops& ops, void* user,
                                                 SessionOptions options);
    // After finished(). Unmounts if that has not happened.
    ~Session();
    Session(const Session&) = delete;

    bool overIoUring() const { return overIoUring_; }
    bool directIo() const { return offered2_ & abi::kDirectIoAllowMmap; } // files that are open so can be mapped too
    const char* transport() const { return overIoUring_ ? "io_uring" : "dev_fuse"; }

    // The device number of the file system, "0:52"; empty without /proc.
    const std::string& number() const { return number_; }
    // False as soon as the kernel has hung up, even before ended() is set.
    bool connected() const;
    // Set when the kernel has hung up: no request comes any more.
    Event& ended() { return ended_; }
    // Set when it has, and every request was answered.
    Event& finished() { return finished_; }
    // Requests that the file system has not answered.
    unsigned handled() const;
    // How often the kernel asked for what: "lookup=3 create=1".
    std::string asked() const;
    const Metrics& metrics() const { return metrics_; }

    // The kernel forgets size and times of an inode. Its pages stay, so this waits for nobody.
    void forgetAttributes(u64 ino) const;
    // The kernel forgets size, times and pages of an inode. On a thread that does not serve: it waits for pages that are being
    // read.
    void dropPages(u64 ino) const;
    // Puts a byte into the kernel's pages; the file is at least that long afterwards. On a thread that does not serve, too.
    void storeByte(u64 ino, u64 offset, u8 byte) const;
    // The kernel looks the name up again before it uses it. On a thread that does not serve: it waits for the directory's lock.
    // Only if expiresNames(): kernels before Linux 6.5 may treat the name as deleted, and detach what is mounted on it.
    void expireName(u64 dir, const std::string& name, bool only = true) const;
    // The same on every kernel, for a name that is known to be gone: the kernel treats it as deleted.
    void removeName(u64 dir, const std::string& name) const { expireName(dir, name, false); }
    // The kernel forgets those of these inodes that nobody uses. On a thread that does not serve. False: it cannot do that.
    bool prune(std::span<const u64> inos) const;
    bool expiresNames() const { return offered2_ & abi::kHasExpireOnly; }
    // Takes the mount point away at once; `ended` comes when its last user has gone. On a thread that does
    // not serve: the kernel may send requests (dirty pages) and wait for them. Another mount that has taken its place stays.
    void unmount();

private:
    friend Queue;
    Session(Ring& ring, Loops& loops, SessionOptions options) : ring_(ring), loops_(loops), options_(std::move(options)) {}
    Result<> mount(const fuse_lowlevel_ops& ops, void* user);
    Result<> init();
    static ssize_t writeReply(int, iovec* iov, int count, void* self);
    ssize_t answerInit(fuse_out_header header, const iovec& body);
    void interrupt(const Queue::Interrupt& i);
    void queueEnded(); // again after each of its last requests
    void process(void* request, std::size_t size);
    // False, with errno: the kernel has refused it, usually because it does not know the inode or the name.
    template <class Body>
    bool notify(i32 code, const Body& body, const void* rest = nullptr, std::size_t rest_size = 0) const;

    Ring& ring_;
    Loops& loops_;
    std::string number_;
    const SessionOptions options_;
    fuse_session* se_ = nullptr;
    int device_ = -1; // ours, so that libfuse closing its own at unmount() changes nothing
    bool overIoUring_ = false;
    u32 offered_ = 0, offered2_ = 0; // flags and flags2 of the kernel's INIT
    u64 initUnique_ = 0;
    std::size_t payload_ = 0; // the largest that a request or a reply can be, less its header
    std::vector<std::unique_ptr<Queue>> queues_;
    std::vector<Queue::Interrupt> early_; // came before their requests did; the latest few
    std::array<u64, 64> asked_{};         // by opcode
    Metrics metrics_;
    Event ended_, finished_;
};

} // namespace skua::fuse
