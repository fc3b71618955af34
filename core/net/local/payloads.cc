#include "core/net/local/payloads.h"

#include "core/net/local/shared_payloads.h"

namespace skua::net {

Buffer plainBuffer(std::size_t size) {
    static auto* pool = new BufferPool(1u << 20, 128); // never freed: the last buffers may come back while the process exits
    if (size <= pool->bufferSize() / 2 || size > pool->bufferSize()) return Buffer::allocate(size);
    return pool->take().slice(0, size);
}

Buffer Payloads::replyBuffer(std::size_t size) {
    if (!loopback_ || size <= kCopiedPayload) return plainBuffer(size);
    if (!std::exchange(triedSharing_, true)) {
        shared_ = SharedPayloads::make();
        if (shared_) offer_ = shared_->offer();
    }
    const Buffer slot = shared_ ? shared_->take(size) : Buffer();
    return slot.empty() ? plainBuffer(size) : slot;
}

Payloads::Way Payloads::send(const Buffer& payload, FrameHeader& header) {
    header.offer = std::exchange(offer_, {});
    if (ofServer_ && shared_) header.shared = shared_->handOver(payload);
    if (header.shared.length != 0) return Way::kShared;
    header.payload = static_cast<u32>(payload.size());
    // Only an answer proves that lent pages have been read, so only calls lend. Pool::call() keeps the pages until then.
    return loopback_ && !ofServer_ && header.call != kNoCall ? Way::kLent : Way::kCopied;
}

// An earlier release offers memory with its requests, too. A server ignores that offer, so the client keeps to the socket.
Result<> Payloads::receive(const FrameHeader& header, Buffer& payload) {
    if (!ofServer_ && loopback_ && header.offer.token != 0 && !std::exchange(triedSharing_, true))
        shared_ = SharedPayloads::attach(header.offer);
    if (header.shared.length == 0) return Ok{};
    if (ofServer_ || !shared_) return Error(Code::Corrupt, "a frame refers to shared memory that was not agreed on");
    TRY(payload, shared_->receive(header.shared));
    return Ok{};
}

} // namespace skua::net
