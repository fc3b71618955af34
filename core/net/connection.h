// Connection: frames over one TCP socket, both ways, after the handshake.
//
// Sending never waits: frames are queued, and what was queued in one turn of the ring leaves in one
// sendmsg. Small bodies are copied together, and large ones are sent from where they are. payloads.h says how payloads travel.
// run() receives until either side closes. Used by Server and Pool; a shared_ptr because replies and
// the kernel may outlive its owner's interest. With Loops, one of them makes each large copy into or out of the socket.
// With TLS, the main loop encrypts and decrypts everything, a part of a batch at a time.
// Thread-safety: none.
#pragma once

#include <memory>
#include <vector>
#include "core/async/loops.h"
#include "core/async/sync.h"
#include "core/net/local/payloads.h"
#include "core/net/security/handshake.h"
#include "core/net/unsent.h"

namespace skua::net {

inline constexpr std::size_t kMaxOutstanding = 1024;      // calls of one connection
inline constexpr std::size_t kMaxQueuedBytes = 64u << 20; // not yet given to the kernel
// Of answers to what was asked before it was full: who lets so much wait does not read, and is hung up on.
inline constexpr std::size_t kMostUnsentBytes = 4 * kMaxQueuedBytes;
inline constexpr std::size_t kMaxHeldBytes = 64u << 20; // of requests not yet answered

class Connection final : public std::enable_shared_from_this<Connection>, FrameSink, Completion, Guest {
public:
    class Listener {
    public:
        virtual Result<> received(Connection& connection, const FrameHeader& header, Message&& message) = 0;
        // An answer was refused because too many are held.
        virtual void crowded() {}
        // So many bytes of one frame have arrived, or of one batch have left, between `began` and now.
        virtual void transferred(const Connection& /*connection*/, Monotonic /*began*/, std::size_t /*bytes*/) {}

    protected:
        ~Listener() = default;
    };
    // Takes the fd. `listener` and `loops` outlive run(). `all`: shared with the other connections of a server.
    Connection(Ring& ring, int fd, Peer peer, Listener& listener, Loops* loops = nullptr, std::shared_ptr<Unsent> all = {});
    ~Connection();

    // Receives until the end; then nothing of it is under way and the fd is closed. The Error says why it
    // ended. Who awaits it keeps it alive.
    Task<Error> run();
    // Ends it soon. Idempotent.
    void close(Error why);
    bool open() const { return open_; }

    // Queues one frame. The ticket tells afterwards whether the kernel may have seen it: started().
    // A closed connection takes and drops it (ticket 0).
    u64 send(Kind kind, u8 flags, u64 call, std::string&& body, Buffer payload);
    Buffer replyBuffer(std::size_t size) { return open_ ? payloads_.replyBuffer(size) : plainBuffer(size); }
    bool started(u64 ticket) const { return ticket != 0 && ticket <= startedBatch_; }
    std::size_t queuedBytes() const { return queued_; }
    bool full() const { return queued_ > kMaxQueuedBytes; }
    // False: an answer of so many bytes would take room that other connections are entitled to.
    bool takesAnswer(std::size_t size);
    // For how long the other side has read nothing, as far as this was asked.
    u64 stillFor() { return open_ && queued_ > 0 ? reading_.stillFor(fd_, ring_.now()) : 0; }

    // A request of so many bytes was received and is to be answered; it was. Receiving pauses at
    // kMaxOutstanding of them, at kMaxHeldBytes in them, while full(), and while it holds too much of what all may hold.
    void asked(std::size_t bytes) {
        outstanding_++;
        held_ += bytes;
    }
    void answered(std::size_t bytes);

    const Peer& peer() const { return peer_; }
    bool loopback() const { return loopback_; }

private:
    // Frames that leave together: small ones copied into `staged`, others referred to.
    struct Piece {
        const u8* at;
        std::size_t staged_from;
        std::size_t size;
        bool lent = false;
    }; // at null: in staged
    struct Batch {
        std::string staged;
        std::vector<Piece> pieces;
        std::vector<std::string> bodies;
        std::vector<Buffer> payloads;
        std::size_t bytes = 0;
        void clear();
        void stage(const void* from, std::size_t size);
        void refer(const void* from, std::size_t size, bool lent = false);
    };
    Result<> received(const FrameHeader& header, Message&& message) override;
    void prepare() override;            // hands the filled batch to the kernel
    void complete(int result) override; // of a sendmsg
    bool toLend(std::size_t vector) const;
    void sendRest();
    void lendNext();
    void sendEncrypted();
    Task<Result<std::size_t>> receiveEncrypted(std::span<u8> room, bool all);
    bool loopTakes(std::size_t bytes) const { return loops_ && loops_->takes(bytes); }
    void setQueued(std::size_t bytes);
    bool paused() const override {
        return open_ && (outstanding_ >= kMaxOutstanding || held_ >= kMaxHeldBytes || full() || (all_ && all_->tooMuch(queued_)));
    }

    Ring& ring_;
    int fd_;
    const bool loopback_;
    Peer peer_;
    Listener& listener_;
    Loops* const loops_;
    bool open_ = true, running_ = false, sending_ = false, soon_ = false;
    Error why_;
    std::size_t outstanding_ = 0, held_ = 0;
    FrameParser parser_;
    Event progress_; // sent, answered or closed: look again

    Batch filling_, leaving_;
    Monotonic leavingSince_;
    u64 fillingBatch_ = 1, startedBatch_ = 0;
    std::size_t queued_ = 0;
    std::shared_ptr<Unsent> all_;
    Payloads payloads_;
    Progress reading_;
    std::vector<iovec> vectors_;
    std::size_t firstVector_ = 0;
    msghdr header_{};
    std::string records_;                              // of TLS, being sent
    std::size_t recordsSent_ = 0, bytesInRecords_ = 0; // the second counts bytes of the batch
};

} // namespace skua::net
