// SharedPayloads: memory through which a server passes payloads to one client on the same machine. The disk reads into it, and
// the client uses the bytes in place, so nobody copies them. Requests and replies still go through the socket.
//
//   | slot 0 | slot 1 | ... | control page: whether the client has attached, and which slots it holds |
//
// The server offers a sealed memfd in a reply (frame.h). The client opens it through /proc, which the kernel allows to the
// server's own user and to root. Only Payloads uses this class. It falls back to the socket when there is no slot.
//
// The server does not trust the client: no other connection ever gets this memory, and its size cannot change. A client that
// writes to it spoils only its own replies. Buffers stay valid after the connection or the server has ended, and any thread may
// release them. Everything else belongs to the connection's thread.
#pragma once

#include <memory>
#include <vector>
#include "core/net/frame.h"

namespace skua::net {

class SharedPayloads : public std::enable_shared_from_this<SharedPayloads> {
public:
    static constexpr std::size_t kSlotBytes = 1u << 20;
    static constexpr std::size_t kSlots = 32, kSlotsPerServer = 128; // memory is allocated when a slot is first used

    SharedPayloads() = default;
    ~SharedPayloads();
    SharedPayloads(const SharedPayloads&) = delete;

    // The server's side. make() returns null if the system refuses.
    static std::shared_ptr<SharedPayloads> make();
    const MemoryOffer& offer() const { return offer_; }
    // Returns an empty buffer if the client has not attached, or if no slot is free.
    Buffer take(std::size_t size);
    // Passes the payload to the client if it came from take(). Otherwise the result has length 0.
    SharedPayload handOver(const Buffer& payload);

    // The client's side. attach() returns null if it cannot reach the memory.
    static std::shared_ptr<SharedPayloads> attach(const MemoryOffer& offer);
    // The server gets the slot back when the last copy of the buffer is destroyed.
    Result<Buffer> receive(SharedPayload payload);

private:
    struct Control;
    Control& control() const;
    u8* slotAt(std::size_t slot) const { return memory_ + slot * kSlotBytes; }
    bool map();
    bool addSlots();
    void closeFile(); // no further process can attach

    int fd_ = -1;
    void* reserved_ = nullptr; // contains memory_, which is aligned to huge pages
    u8* memory_ = nullptr;
    MemoryOffer offer_;
    std::vector<std::weak_ptr<void>> taken_; // the server's own buffers, by slot
};

} // namespace skua::net
