// Payloads: decides how each payload of one connection travels. Callers only put a Buffer into a Message.
//
//   what                              way
//   a large request over loopback     The socket refers to the sender's pages, and the server copies from those (lend.h).
//   a large reply over loopback       It is in memory that both sides share (shared_payloads.h), if its buffer came from
//                                     Reply::buffer(), the client could attach, and a slot was free.
//   everything else                   The kernel copies it through the socket.
//
// The contract is the same for all ways. The sender must not change the bytes of a request until the call has ended, and never
// those of a reply. A server may read other bytes for a call that has failed, so payloads need checksums of their own. The
// receiver gets an aligned buffer that stays valid after the connection has ended, and that any thread may release.
//
// A Connection owns one Payloads, and uses it on its own thread.
#pragma once

#include <memory>
#include "core/net/frame.h"

namespace skua::net {

inline constexpr std::size_t kCopiedPayload = 64u << 10; // lending or sharing so few bytes is not worth its system calls

// A buffer of `size` bytes for a payload that has no connection. It is aligned for O_DIRECT and not zeroed.
Buffer plainBuffer(std::size_t size);

class SharedPayloads;

class Payloads {
public:
    enum class Way : u8 { kCopied, kLent, kShared };

    Payloads(bool of_server, bool loopback) : ofServer_(of_server), loopback_(loopback) {}

    // As plainBuffer(), but the buffer may be one that a reply on this connection need not copy.
    Buffer replyBuffer(std::size_t size);
    // Chooses the way, and describes the payload in the header of its frame. The frame must then be sent.
    Way send(const Buffer& payload, FrameHeader& header);
    // Sets `payload` if the frame refers to shared memory. Corrupt: the reference is wrong, so the connection must be closed.
    Result<> receive(const FrameHeader& header, Buffer& payload);
    // The connection has ended. Shared memory is freed with its last buffer.
    void close() { shared_.reset(); }

private:
    const bool ofServer_, loopback_;
    bool triedSharing_ = false;
    std::shared_ptr<SharedPayloads> shared_;
    MemoryOffer offer_; // for the next frame
};

} // namespace skua::net
