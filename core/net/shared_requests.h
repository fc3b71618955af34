// SharedRequests: memory through which a client passes payloads to all servers on the same machine. The client builds its blocks
// there, and the disks take them from there, so nobody copies them. shared_payloads.h is the same for replies.
//
// The client offers the memory with its first such request on a connection, and the server confirms with a reply
// (kFlagAttached). Until then, and if the server cannot attach, payloads go through the socket. A server attaches only to memory
// of its own user, who could change the server's files anyway.
//
// A server may use a payload after it has answered that request. The writer of a block therefore keeps the bytes unchanged until
// it has the receipt. If it gives up earlier, the block may get other bytes, but no file refers to a block without a receipt.
// The sweep erases it; until then, a scrub can count it as damaged.
//
// Buffers stay valid after the connection or the other side has ended. Thread-safety: none, except for releasing buffers.
#pragma once

#include <memory>
#include <vector>
#include "core/net/shared_memory.h"

namespace skua::net {

class SharedRequests : public std::enable_shared_from_this<SharedRequests> {
public:
    static constexpr std::size_t kBufferBytes = 4u << 20, kBuffers = 32; // memory is allocated when a buffer is first used
    static constexpr std::size_t kBytes = kBuffers * kBufferBytes;
    static constexpr std::size_t kUnit = 4096; // of SharedPayload::slot

    // The client's side. take() returns an empty buffer if all are in use, or if the system refuses.
    Buffer take(std::size_t size);
    const MemoryOffer& offer() const { return memory_.offer(); }
    // Where the payload is, if it is a part of a buffer from take(). Otherwise the result has length 0.
    SharedPayload find(const Buffer& payload) const;

    // The server's side. attach() returns null if it cannot reach the memory. The buffers are read-only.
    static std::shared_ptr<SharedRequests> attach(const MemoryOffer& offer);
    Result<Buffer> receive(SharedPayload payload);

private:
    bool addBuffer();

    enum class State : u8 { kNew, kMade, kRefused } state_ = State::kNew;
    SharedMemory memory_{"requests", kBytes};
    std::vector<std::weak_ptr<void>> taken_;
};

} // namespace skua::net
