#include "fuse/kernel/queue.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include "fuse/kernel/session.h"

namespace skua::fuse {
using namespace abi;

namespace {
constexpr std::size_t kHeaderPage = 4096;
constexpr std::size_t kDeviceHeader = sizeof(fuse_in_header) + sizeof(fuse_write_in);
constexpr int kReadsAtOnce = 16; // from /dev/fuse, then the ring's other guests have a turn

thread_local Queue::Asked being;                            // given to libfuse
thread_local const std::vector<Buffer>* replying = nullptr; // during replyWith()

template <class In>
const In& bodyOf(const std::byte* at) {
    return *reinterpret_cast<const In*>(at);
}

constexpr u32 kRepeatable[] = {FUSE_LOOKUP,      FUSE_GETATTR,  kStatx,     FUSE_READLINK, FUSE_GETXATTR, FUSE_LISTXATTR,
                               FUSE_STATFS,      FUSE_OPEN,     FUSE_READ,  FUSE_LSEEK,    FUSE_FSYNC,    FUSE_READDIR,
                               FUSE_READDIRPLUS, FUSE_FSYNCDIR, FUSE_GETLK, FUSE_SETLK,    FUSE_SETLKW};

Queue::Asked askedOf(fuse_in_header& in, const std::byte* body) {
    Queue::Asked asked;
    asked.ino = in.nodeid;
    asked.closes = in.opcode == FUSE_FLUSH;
    asked.repeatable = std::ranges::count(kRepeatable, in.opcode) > 0;
    asked.writes_back = in.opcode == FUSE_WRITE && (bodyOf<fuse_write_in>(body).write_flags & FUSE_WRITE_CACHE);
    switch (in.opcode) {
        case FUSE_SETATTR: asked.takes_privileges = bodyOf<fuse_setattr_in>(body).valid & FATTR_KILL_SUIDGID; break;
        case FUSE_OPEN: asked.takes_privileges = bodyOf<fuse_open_in>(body).open_flags & FUSE_OPEN_KILL_SUIDGID; break;
        case FUSE_WRITE: asked.takes_privileges = bodyOf<fuse_write_in>(body).write_flags & FUSE_WRITE_KILL_SUIDGID; break;
        case kTmpfile: in.opcode = FUSE_CREATE; break; // with a name that no file has
        case kStatx:                                   // begins like GETATTR, which libfuse knows
            asked.statx = true;
            in.opcode = FUSE_GETATTR;
            break;
        default: break;
    }
    return asked;
}

} // namespace

// One request's buffers: the kernel's header, and in memory a page and the payload behind it:
//
//   |  free  | fuse_in_header | operation | payload ... |
//   page     `- assembled here, so that all is contiguous, as libfuse wants it,
//               though the payload stays where the kernel wrote it
//
//   Waiting ─prepare()─> Lent ─complete(0)──> Handling ─reply()─> Waiting     over io_uring
//      `──────────────────┴───complete(<0)──> Gone, or Idle if it could not be registered
//   Idle ─readDevice()─> Handling ─reply()─> Idle                             over /dev/fuse
//   Handling ─commitOnLoop()─> Lent;  Handling ─writeOnLoop()─> Writing ─> Idle    for large requests
struct Queue::Entry final : Completion {
    enum class State { Waiting, Lent, Idle, Handling, Writing, Gone };

    Entry(Queue& q, EntryHeader& h, std::byte* memory, State s) : queue(q), header(h), payload(memory + kHeaderPage), state(s) {}

    // On any thread.
    void describe(io_uring_sqe* sqe, Completion& then) const {
        std::memset(static_cast<void*>(sqe), 0, 2 * sizeof *sqe); // liburing leaves alone what an operation does not use
        io_uring_prep_rw(IORING_OP_URING_CMD, sqe, queue.session_.device_, nullptr, 0, 0);
        CommandArgs args{};
        args.commitId = commitId;
        args.queue = queue.number_;
        std::memcpy(reinterpret_cast<std::byte*>(sqe) + offsetof(io_uring_sqe, cmd), &args, sizeof args);
        if (registered) {
            sqe->cmd_op = kCommitAndFetch;
        } else {
            sqe->cmd_op = kRegister;
            sqe->addr = reinterpret_cast<u64>(buffers);
            sqe->len = std::size(buffers);
        }
        io_uring_sqe_set_data(sqe, &then);
    }

    void lent() {
        state = State::Lent;
        queue.lent_++;
    }

    void complete(int result) override {
        CHECK(state == State::Lent);
        queue.lent_--;
        if (result == 0) {
            registered = true;
            commitId = header.info.commitId;
            dispatchAssembled();
        } else if (result == -ENOTCONN || result == -ECONNABORTED || result == -ECANCELED) {
            state = State::Gone;
            queue.hangUp();
        } else {                // the kernel takes back its offer: it sends all to /dev/fuse
            CHECK(!registered); // else: a commit that the kernel does not know, somebody would wait for ever
            state = State::Idle;
            queue.idle_.push_back(this);
        }
    }

    // Passes a completion from one of the Loops to the main loop.
    void completeOnLoop(int result) {
        queue.session_.ring_.post([this, result] { complete(result); });
    }

    void dispatchAssembled() {
        const auto& in = *reinterpret_cast<const fuse_in_header*>(header.inOut);
        const std::size_t operation = in.len - sizeof in - header.info.payloadSize;
        CHECK(operation <= sizeof header.operation);
        std::byte* at = payload - operation - sizeof in;
        std::memcpy(at, &in, sizeof in);
        std::memcpy(at + sizeof in, header.operation, operation);
        dispatch(at, in.len);
    }

    // False: nothing more to read now.
    bool readDevice() {
        std::byte* at = payload - kDeviceHeader; // so that a WRITE's bytes are aligned here too
        // The kernel refuses a buffer that could not hold the largest WRITE, even if it has but a FORGET.
        const ssize_t n = ::read(queue.session_.device_, at, kDeviceHeader + queue.session_.payload_);
        if (n < 0 && errno == ENOENT) return true; // interrupted before anybody had seen it
        if (n < 0 && errno != EAGAIN && errno != EINTR) queue.hangUp();
        if (n <= 0) return false;
        queue.idle_.pop_back();
        dispatch(at, static_cast<std::size_t>(n));
        return true;
    }

    void dispatch(std::byte* at, std::size_t size) {
        auto& in = *reinterpret_cast<fuse_in_header*>(at);
        state = State::Handling;
        queue.handled_++;
        kernelUnique = in.unique;
        queue.session_.asked_[std::min<std::size_t>(in.opcode, queue.session_.asked_.size() - 1)]++;
        if (in.opcode == FUSE_INTERRUPT) {
            queue.session_.interrupt({in.unique, reinterpret_cast<const fuse_interrupt_in*>(at + sizeof in)->unique});
            return release();
        }
        in.unique = tag();
        being = askedOf(in, at + sizeof in);
        opcode = in.opcode;
        begun = queue.session_.ring_.now().value;
        const bool answered = in.opcode != FUSE_FORGET && in.opcode != FUSE_BATCH_FORGET;
        queue.session_.process(at, size);
        if (!answered) return release();
        auto& early = queue.session_.early_;
        auto found = std::find_if(early.begin(), early.end(), [&](const Interrupt& i) { return i.request == kernelUnique; });
        if (found == early.end()) return;
        const Interrupt interrupt = *found;
        early.erase(found);
        if (state == State::Handling) queue.interrupt(interrupt);
    }

    // `iov[0]` is libfuse's fuse_out_header, the rest goes behind it.
    ssize_t reply(iovec* iov, int count) {
        CHECK(state == State::Handling);
        auto& out = *static_cast<fuse_out_header*>(iov[0].iov_base);
        const auto size = static_cast<ssize_t>(out.len);
        out.unique = kernelUnique;
        const u64 bytes = bytesMoved(out, iov, count);
        Session& session = queue.session_;
        session.metrics_.answered(opcode, session.ring_.now().value - begun, -out.error, bytes);
        const bool large = (replying || opcode == FUSE_WRITE) && !queue.ended_ && session.loops_.takes(bytes);
        if (!registered) {
            if (large && replying) return writeOnLoop(out, *replying), size;
            const ssize_t n = ::writev(session.device_, iov, count);
            release();
            return n;
        }
        CHECK(out.len - sizeof out <= session.payload_);
        std::memcpy(header.inOut, &out, sizeof out);
        header.info.payloadSize = static_cast<u32>(out.len - sizeof out);
        if (large && replying) return commitOnLoop(*replying), size;
        std::byte* at = payload;
        for (int i = 1; i < count; at += iov[i++].iov_len)
            if (iov[i].iov_len > 0 && iov[i].iov_base != at) std::memmove(at, iov[i].iov_base, iov[i].iov_len);
        if (large) commitOnLoop({});
        else release();
        return size;
    }

    // `parts` are still to be copied into the payload. The main loop releases them, because it keeps their account.
    void commitOnLoop(std::vector<Buffer> parts) {
        queue.handled_--;
        lent();
        queue.session_.loops_.post([this, parts = std::move(parts)](Ring& ring) mutable {
            std::byte* at = payload;
            for (const Buffer& part : parts) {
                if (!part.empty()) std::memcpy(at, part.data(), part.size());
                at += part.size();
            }
            describe(ring.entry(), relay);
            if (!parts.empty()) queue.session_.ring_.post([released = std::move(parts)] {});
        });
    }

    void writeOnLoop(fuse_out_header out, std::vector<Buffer> parts) {
        state = State::Writing;
        queue.session_.loops_.post([this, out, parts = std::move(parts)](Ring&) mutable {
            std::vector<iovec> all{{&out, sizeof out}};
            for (const Buffer& part : parts) all.push_back({part.data(), part.size()});
            (void)!::writev(queue.session_.device_, all.data(), static_cast<int>(all.size())); // refused: the caller has gone
            queue.session_.ring_.post([this, released = std::move(parts)] { release(); });
        });
    }

    u64 bytesMoved(const fuse_out_header& out, const iovec* iov, int count) const {
        if (opcode == FUSE_WRITE && count > 1 && iov[1].iov_len >= sizeof(fuse_write_out))
            return static_cast<const fuse_write_out*>(iov[1].iov_base)->size;
        return out.len - sizeof out;
    }

    void release() {
        queue.handled_--;
        state = registered ? State::Waiting : State::Idle;
        (registered ? queue.toLend_ : queue.idle_).push_back(this);
        queue.checkFinished();
    }

    u64 tag() const { return kOurs | reinterpret_cast<u64>(this); }
    static Entry& of(u64 tag) { return *reinterpret_cast<Entry*>(tag & ~kOurs); }

    Queue& queue;
    EntryHeader& header;
    std::byte* const payload;
    State state;
    bool registered = false;
    u64 commitId = 0, kernelUnique = 0;
    u64 begun = 0; // when it came
    u32 opcode = 0;
    MemberCompletion<Entry, &Entry::completeOnLoop> relay{*this};
    iovec buffers[2] = {{&header, sizeof header}, {payload, queue.session_.payload_}};
};

Queue::Queue(Session& session, u16 number) : session_(session), number_(number) {
    const bool uring = session.overIoUring_;
    // Over io_uring, queue 0 reads besides what still comes by /dev/fuse: it needs one more buffer.
    const unsigned places = session.options_.depth + kPlacesForLocks, count = places + (uring && number == 0);
    const std::size_t stride = kHeaderPage + (session.payload_ + kHeaderPage - 1) / kHeaderPage * kHeaderPage;
    memorySize_ = count * stride;
    memory_ = mmap(nullptr, memorySize_, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    CHECK(memory_ != MAP_FAILED);
    (void)madvise(memory_, memorySize_, MADV_NOHUGEPAGE); // most places are hardly ever used
    headers_ = std::make_unique<EntryHeader[]>(count);
    toLend_.reserve(count);
    idle_.reserve(count);
    for (unsigned i = 0; i < count; i++) {
        const bool lent = uring && i < places;
        entries_.emplace_back(*this, headers_[i], static_cast<std::byte*>(memory_) + i * stride,
                              lent ? Entry::State::Waiting : Entry::State::Idle);
        (lent ? toLend_ : idle_).push_back(&entries_.back());
    }
    session_.ring_.addGuest(*this);
}

Queue::~Queue() {
    CHECK(finished());
    session_.ring_.removeGuest(*this);
    munmap(memory_, memorySize_);
}

void Queue::prepare() {
    std::size_t said = 0;
    for (; !ended_ && said < toLend_.size(); said++) {
        io_uring_sqe* sqe = session_.ring_.freeEntry();
        if (!sqe) break;
        toLend_[said]->describe(sqe, *toLend_[said]);
        toLend_[said]->lent();
    }
    toLend_.erase(toLend_.begin(), toLend_.begin() + static_cast<std::ptrdiff_t>(said));
    if (ended_) return;
    if (!toLend_.empty()) session_.ring_.post([] {}); // the kernel serves nobody before each queue has lent one: no rest now
    // Without a buffer for a request the thread is not woken for one.
    if (!idle_.empty()) poll(deviceReady_, POLLIN | EPOLLEXCLUSIVE, polling_);
    // The end is heard from what the kernel has of ours; if that is nothing, it must be asked for.
    if (!polling_ && lent_ == 0) poll(deviceGone_, 0, watching_);
}

void Queue::poll(Completion& then, unsigned events, bool& armed) {
    if (armed) return;
    io_uring_sqe* sqe = session_.ring_.freeEntry();
    if (!sqe) return;
    std::memset(static_cast<void*>(sqe), 0, sizeof *sqe);
    io_uring_prep_poll_add(sqe, session_.device_, events);
    io_uring_sqe_set_data(sqe, &then);
    armed = true;
}

void Queue::deviceReady(int) {
    polling_ = false;
    for (int i = 0; i < kReadsAtOnce && !idle_.empty(); i++)
        if (!idle_.back()->readDevice()) break;
    checkFinished();
}

void Queue::deviceGone(int) {
    watching_ = false;
    hangUp();
}

// libfuse would keep an interrupt that comes before its request only until any other request comes,
// then send it back to the kernel; which, over io_uring, no longer knows it. So the session keeps it.
bool Queue::interrupt(const Interrupt& i) {
    for (Entry& e : entries_) {
        if (e.state != Entry::State::Handling || e.kernelUnique != i.request) continue;
        struct {
            fuse_in_header header;
            fuse_interrupt_in body;
        } in{};
        in.header.len = sizeof in;
        in.header.opcode = FUSE_INTERRUPT;
        in.header.unique = i.unique;
        in.body.unique = e.tag();
        session_.process(&in, sizeof in);
        return true;
    }
    return false;
}

void Queue::hangUp() {
    ended_ = true;
    checkFinished();
}

void Queue::checkFinished() {
    if (ended_) session_.queueEnded();
}

const Queue::Asked& Queue::asked() { return being; }

bool Queue::replyWith(const std::vector<Buffer>& buffers, const std::function<bool()>& reply) {
    replying = &buffers;
    const bool result = reply();
    replying = nullptr;
    return result;
}

ssize_t Queue::reply(u64 unique, iovec* iov, int count) { return Entry::of(unique).reply(iov, count); }

} // namespace skua::fuse
