#include "core/net/connection.h"

#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>
#include <algorithm>
#include "core/net/local/lend.h"
#include "core/net/security/tls.h"
#include "core/net/sockets/socket.h"

namespace skua::net {

namespace {
constexpr std::size_t kStagedBody = 4096;    // larger bodies are not copied together
constexpr std::size_t kVectorsPerCall = 512; // of IOV_MAX
constexpr std::size_t kKeepStaged = 256u << 10;
constexpr u8 kZeros[kFrameAlign] = {};

Result<std::size_t> bytesReceived(int result) {
    if (result == 0) return Error(Code::Unavailable, "the other side closed the connection");
    if (result < 0 && result != -EINTR) return kernelError(result);
    return static_cast<std::size_t>(std::max(result, 0));
}
} // namespace

Connection::Connection(Ring& ring, int fd, Peer peer, Listener& listener, Loops* loops, std::shared_ptr<Unsent> all)
    : ring_(ring),
      fd_(fd),
      loopback_(isLoopback(fd)),
      peer_(std::move(peer)),
      listener_(listener),
      loops_(loops),
      all_(std::move(all)),
      payloads_(all_ != nullptr, loopback_) {}

Connection::~Connection() {
    CHECK(!sending_ && !running_);
    if (soon_) ring_.removeGuest(*this);
    if (fd_ >= 0) ::close(fd_);
}

void Connection::close(Error why) {
    if (!open_) return;
    open_ = false;
    why_ = why.code == Code::Ok ? Error(Code::Unavailable, "closed") : std::move(why);
    ::shutdown(fd_, SHUT_RDWR); // what is under way on it completes now
    progress_.pulse();
}

Task<Error> Connection::run() {
    running_ = true;
    while (open_) {
        if (paused()) {
            Event::Waiter less = progress_.wait();
            (void)co_await less;
            const auto ok = parser_.arrived(0, *this); // what had already been received
            if (!ok) close(ok.error());
            continue;
        }
        const std::span<u8> room = parser_.room();
        const Monotonic began = ring_.now();
        const auto receive = [fd = fd_, room, flags = parser_.wantsAll() ? MSG_WAITALL : 0](Ring& ring) {
            return ring.recv(fd, room.data(), room.size(), flags);
        };
        Result<std::size_t> got = std::size_t{0};
        if (peer_.tls) {
            got = co_await receiveEncrypted(room, parser_.wantsAll());
        } else if (loopTakes(room.size())) {
            const int result = co_await loops_->submit(receive);
            got = bytesReceived(result);
        } else {
            Operation op = receive(ring_);
            (void)co_await op;
            got = bytesReceived(op.result());
        }
        if (!got) {
            close(got.error());
            break;
        }
        if (*got == 0) continue;
        if (parser_.wantsAll()) listener_.transferred(*this, began, *got);
        const auto ok = parser_.arrived(*got, *this);
        if (!ok) close(ok.error());
    }
    while (sending_) {
        Event::Waiter sent = progress_.wait();
        (void)co_await sent;
    }
    filling_.clear();
    payloads_.close();
    setQueued(0);
    if (soon_) ring_.removeGuest(*this);
    soon_ = false;
    ::close(fd_);
    fd_ = -1;
    running_ = false;
    co_return why_;
}

Task<Result<std::size_t>> Connection::receiveEncrypted(std::span<u8> room, bool all) {
    for (std::size_t filled = 0;;) {
        CO_TRY(const std::size_t more, peer_.tls->read(room.subspan(filled)));
        filled += more;
        if (filled == room.size() || (filled > 0 && !all)) co_return filled;
        const std::span<u8> records = peer_.tls->room(all);
        Operation op = ring_.recv(fd_, records.data(), records.size(), 0);
        (void)co_await op;
        CO_TRY(const std::size_t got, bytesReceived(op.result()));
        peer_.tls->arrived(got);
    }
}

Result<> Connection::received(const FrameHeader& header, Message&& message) {
    if (!open_) return Ok{}; // closed by what came before it in the same bytes
    TRY_OK(payloads_.receive(header, message.payload));
    return listener_.received(*this, header, std::move(message));
}

void Connection::answered(std::size_t bytes) {
    const bool was = paused();
    outstanding_--;
    held_ -= bytes;
    if (was && !paused()) progress_.pulse();
}

// --- sending ----------------------------------------------------------------------------------------

void Connection::setQueued(std::size_t bytes) {
    if (all_) all_->change(queued_, bytes);
    queued_ = bytes;
}

bool Connection::takesAnswer(std::size_t size) {
    if (!open_ || !all_ || size <= kSmallAnswer || all_->mayAdd(queued_, size)) return true;
    if (running_) listener_.crowded();
    return false;
}

void Connection::Batch::stage(const void* from, std::size_t size) {
    if (size == 0) return;
    if (pieces.empty() || pieces.back().at != nullptr) pieces.push_back({nullptr, staged.size(), 0});
    staged.append(static_cast<const char*>(from), size);
    pieces.back().size += size;
    bytes += size;
}

void Connection::Batch::refer(const void* from, std::size_t size, bool lent) {
    pieces.push_back({static_cast<const u8*>(from), 0, size, lent});
    bytes += size;
}

void Connection::Batch::clear() {
    pieces.clear();
    bodies.clear();
    payloads.clear();
    bytes = 0;
    if (staged.capacity() > kKeepStaged) staged = std::string();
    staged.clear();
}

u64 Connection::send(Kind kind, u8 flags, u64 call, std::string&& body, Buffer payload) {
    if (!open_) return 0;
    CHECK(body.size() <= kMaxBody && payload.size() <= kMaxPayload);
    FrameHeader frame{
        .kind = kind, .flags = flags, .call = call, .body = static_cast<u32>(body.size()), .body_sum = bodySum(body)};
    const Payloads::Way way = payloads_.send(payload, frame);
    u8 header[kFrameHeader];
    writeHeader(frame, header);
    const std::size_t before = filling_.bytes, body_size = body.size();
    filling_.stage(header, sizeof header);
    if (body_size <= kStagedBody) filling_.stage(body.data(), body_size);
    else {
        filling_.bodies.push_back(std::move(body)); // too long for a string's own room: its bytes stay put
        filling_.refer(filling_.bodies.back().data(), body_size);
    }
    filling_.stage(kZeros, padded(body_size) - body_size);
    if (frame.payload != 0) {
        filling_.refer(payload.data(), payload.size(), way == Payloads::Way::kLent);
        filling_.stage(kZeros, padded(payload.size()) - payload.size());
        filling_.payloads.push_back(std::move(payload));
    }
    setQueued(queued_ + filling_.bytes - before);
    if (queued_ > kMostUnsentBytes) close(Error(Code::Busy, "it does not read what it asked for"));
    if (!sending_ && !std::exchange(soon_, true)) ring_.prepareSoon(*this);
    return fillingBatch_;
}

void Connection::prepare() {
    soon_ = false;
    if (sending_ || !open_ || filling_.pieces.empty()) return;
    std::swap(filling_, leaving_);
    startedBatch_ = fillingBatch_++;
    vectors_.clear();
    for (const Piece& p : leaving_.pieces)
        vectors_.push_back(
            {p.at ? const_cast<u8*>(p.at) : reinterpret_cast<u8*>(leaving_.staged.data()) + p.staged_from, p.size});
    firstVector_ = 0;
    sending_ = true;
    leavingSince_ = ring_.now();
    sendRest();
}

bool Connection::toLend(std::size_t vector) const {
    return vector < vectors_.size() && leaving_.pieces[vector].lent && vectors_[vector].iov_len > kCopiedPayload;
}

void Connection::sendRest() {
    if (peer_.tls) return sendEncrypted();
    if (toLend(firstVector_)) return lendNext();
    std::size_t end = firstVector_, bytes = 0;
    while (end < std::min(vectors_.size(), firstVector_ + kVectorsPerCall) && !toLend(end)) bytes += vectors_[end++].iov_len;
    header_.msg_iov = &vectors_[firstVector_];
    header_.msg_iovlen = end - firstVector_;
    const int flags = MSG_NOSIGNAL | MSG_WAITALL | (toLend(end) ? MSG_MORE : 0);
    // Not IORING_OP_SENDMSG_ZC: between network namespaces it took 1.2 times the processor time. It is untried on a network card.
    const auto send = [fd = fd_, header = &header_, flags](Ring& ring) { return ring.sendmsg(fd, header, flags); };
    if (loopTakes(bytes)) return loops_->submit(send, [this](int result) { complete(result); });
    io_uring_sqe* e = ring_.entry();
    io_uring_prep_sendmsg(e, fd_, &header_, static_cast<unsigned>(flags));
    io_uring_sqe_set_data(e, static_cast<Completion*>(this));
}

void Connection::lendNext() {
    const std::span<const u8> bytes(static_cast<u8*>(vectors_[firstVector_].iov_base), vectors_[firstVector_].iov_len);
    const auto lent = [this, bytes](std::size_t taken) {
        if (taken > 0) return complete(static_cast<int>(taken));
        io_uring_sqe* e = ring_.entry(); // the socket is full or broken: a short copy waits for it, or gets the error
        io_uring_prep_send(e, fd_, bytes.data(), kCopiedPayload, MSG_NOSIGNAL | MSG_WAITALL);
        io_uring_sqe_set_data(e, static_cast<Completion*>(this));
    };
    if (!loopTakes(bytes.size())) return lent(lendToLocalPeer(fd_, bytes));
    loops_->post([&main = ring_, fd = fd_, bytes, lent](Ring&) {
        main.post([lent, taken = lendToLocalPeer(fd, bytes)] { lent(taken); });
    });
}

void Connection::sendEncrypted() {
    if (recordsSent_ == records_.size()) {
        bytesInRecords_ = recordsSent_ = 0;
        for (std::size_t i = firstVector_; i < vectors_.size() && bytesInRecords_ < Tls::kBatchBytes; i++) {
            const std::size_t size = std::min(vectors_[i].iov_len, Tls::kBatchBytes - bytesInRecords_);
            if (const auto written = peer_.tls->write({static_cast<const u8*>(vectors_[i].iov_base), size}); !written) {
                close(written.error());
                return complete(-EPIPE);
            }
            bytesInRecords_ += size;
        }
        records_ = peer_.tls->takeRecords();
    }
    io_uring_sqe* e = ring_.entry();
    io_uring_prep_send(e, fd_, records_.data() + recordsSent_, records_.size() - recordsSent_, MSG_NOSIGNAL | MSG_WAITALL);
    io_uring_sqe_set_data(e, static_cast<Completion*>(this));
}

void Connection::complete(int result) {
    if (result > 0 && peer_.tls) { // The bytes of the batch count as sent when all their records are.
        recordsSent_ += static_cast<std::size_t>(result);
        result = recordsSent_ == records_.size() ? static_cast<int>(bytesInRecords_) : -EAGAIN;
    }
    if (result > 0) {
        auto n = static_cast<std::size_t>(result);
        setQueued(queued_ - n);
        while (n > 0) {
            iovec& v = vectors_[firstVector_];
            const std::size_t part = std::min(n, v.iov_len);
            v.iov_base = static_cast<u8*>(v.iov_base) + part;
            v.iov_len -= part;
            n -= part;
            if (v.iov_len == 0) firstVector_++;
        }
        if (firstVector_ < vectors_.size() && open_) return sendRest();
        if (open_ && running_) listener_.transferred(*this, leavingSince_, leaving_.bytes);
    } else if (result != -EINTR && result != -EAGAIN) {
        close(kernelError(result == 0 ? -EPIPE : result));
    } else if (open_) {
        return sendRest();
    }
    sending_ = false;
    leaving_.clear();
    std::string().swap(records_);
    recordsSent_ = 0;
    if (open_ && !filling_.pieces.empty() && !std::exchange(soon_, true)) ring_.prepareSoon(*this);
    progress_.pulse();
}

} // namespace skua::net
