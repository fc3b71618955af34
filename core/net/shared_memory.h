// SharedMemory: a sealed memfd that one process makes, and that processes on the same machine map after an offer (frame.h).
//
// The others open it through /proc, which the kernel allows to the maker's own user and to root. Its size cannot change, so no
// process can make another one touch missing memory. It stays valid after its maker has ended. Thread-safety: none.
#pragma once

#include <string_view>
#include "core/net/frame.h"

namespace skua::net {

class SharedMemory {
public:
    static constexpr std::size_t kHugePage = 2u << 20;
    enum class Access : u8 {
        kReadWrite,
        kReadOwnUser, // only memory of this process's own user
    };

    // `purpose` is a literal. Both sides must give the same purpose and size.
    SharedMemory(std::string_view purpose, std::size_t size) : purpose_(purpose), size_(size) {}
    ~SharedMemory();
    SharedMemory(const SharedMemory&) = delete;

    // Call one of these, once. Both return false if the system refuses; attach() also if the offer names something else.
    bool make();
    bool attach(const MemoryOffer& offer, Access access);

    u8* data() const { return data_; } // aligned to huge pages
    const MemoryOffer& offer() const { return offer_; }
    // Allocates the huge page at this offset. Returns false if there is no memory.
    bool allocate(std::size_t offset);
    // No further process can attach.
    void withdrawOffer();

private:
    bool map(Access access);

    const std::string_view purpose_;
    const std::size_t size_;
    int fd_ = -1;
    void* reserved_ = nullptr; // contains data_
    u8* data_ = nullptr;
    MemoryOffer offer_;
};

} // namespace skua::net
