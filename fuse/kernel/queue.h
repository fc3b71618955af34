// Queue: one CPU's requests over io_uring, or all of them over /dev/fuse, as a guest on the driver's ring.
//
//   Queue queue(session, number);       from the first submission on it serves
//   ... ring.run() ...                  until queue.finished()
//
// All queues of a session share one ring (made with sqe128) and its thread: a request is handled there and
// answered there, then or any time later. Until then its names and WRITE's bytes stay where they are.
//
// The kernel copies a reply, and the entry's next request, on the thread that submits that reply. So the answer to a large READ
// or WRITE is submitted by one of the Loops, and any other answer by the main loop. Streams then keep their entries on the Loops,
// and small requests do not pay for a change of thread. Over /dev/fuse, the Loops write large replies, and the main loop reads
// all requests.
#pragma once

#include <list>
#include <memory>
#include <vector>
#include "core/async/buffer.h"
#include "core/async/ring.h"
#include "fuse/kernel/abi.h"

namespace skua::fuse {

class Session;

class Queue final : public Guest {
public:
    Queue(Session& session, u16 number);
    ~Queue(); // after finished()
    Queue(const Queue&) = delete;

    void prepare() override;

    // The kernel has hung up. Requests not yet answered must still be, though nobody will know.
    bool ended() const { return ended_; }
    // It has, and nobody has anything of ours: no buffer, no place in the ring.
    bool finished() const { return ended_ && lent_ + handled_ == 0 && !polling_ && !watching_; }
    // Requests that the file system has not answered.
    unsigned handled() const { return handled_; }

    // What libfuse does not pass on of the request that it is being given. Valid while it calls the operation.
    struct Asked {
        bool takes_privileges = false; // the caller has no CAP_FSETID: setuid and setgid go
        bool statx = false;            // GETATTR, to be answered with an abi::StatxOut
        u64 ino = 0;
        bool closes = false;      // FLUSH
        bool writes_back = false; // a WRITE of pages that were changed through a mapping
        bool repeatable = false;  // it does no harm if the program makes its call again
    };
    static const Asked& asked();
    // Calls `reply`, which answers a READ with just these buffers. They must not change, and may be held beyond the call.
    static bool replyWith(const std::vector<Buffer>& buffers, const std::function<bool()>& reply);

private:
    friend Session;
    struct Entry;
    struct Interrupt {
        u64 unique, request;
    };
    // A request enters libfuse with its entry's address in place of the kernel's `unique`: every reply
    // says by itself where it belongs. The kernel counts from 0 and never gets as far as this bit.
    static constexpr u64 kOurs = 1ull << 63;
    static ssize_t reply(u64 unique, iovec* iov, int count);
    void hangUp();
    void deviceReady(int);
    void deviceGone(int);
    bool interrupt(const Interrupt& i); // false: the request is not here
    void poll(Completion& then, unsigned events, bool& armed);
    void checkFinished();

    Session& session_;
    const u16 number_;
    std::unique_ptr<abi::EntryHeader[]> headers_;
    void* memory_ = nullptr; // of the payloads; used as it is touched
    std::size_t memorySize_ = 0;
    std::list<Entry> entries_;
    std::vector<Entry*> toLend_;      // registered or committed at the next prepare()
    std::vector<Entry*> idle_;        // ready for a request from /dev/fuse
    unsigned lent_ = 0, handled_ = 0; // entries that are the kernel's, the file system's
    bool ended_ = false, polling_ = false, watching_ = false;
    MemberCompletion<Queue, &Queue::deviceReady> deviceReady_{*this};
    MemberCompletion<Queue, &Queue::deviceGone> deviceGone_{*this};
};

} // namespace skua::fuse
