// ZeroCopy: queues on which the driver copies the answer to a READ straight into the reader's pages (Linux 7.3, as root).
//
// Without it, the bytes are copied into a ring entry, and from there by the kernel. With it, the kernel puts the reader's pages
// into a slot of the buffer table of the ring that has fetched the request. Only that ring can fill them, and only by reading
// from a descriptor, so the bytes pass through a pipe that refers to their memory. The payloads of all other requests of such a
// queue lie in a pool, in which the kernel chooses the place.
#pragma once

#include <vector>
#include "core/async/buffer.h"
#include "core/async/loops.h"

namespace skua::fuse {

class ZeroCopy {
public:
    ZeroCopy() = default;
    ~ZeroCopy(); // after the queues have finished
    ZeroCopy(const ZeroCopy&) = delete;

    struct Shape {
        u16 queues = 0;
        unsigned entries = 0;    // of each queue
        std::size_t payload = 0; // the largest
    };
    // Adds as many queues as the kernel allows, perhaps none. It runs the ring, and comes before any entry is registered.
    void begin(Ring& ring, Loops& loops, int device, Shape shape);
    bool any() const { return !pools_.empty(); }
    // Null: this queue has no zero-copy.
    std::byte* poolOf(u16 queue) const { return queue < pools_.size() ? pools_[queue] : nullptr; }

    // These two run on the thread of the ring that has fetched the request. False: the pages do not have all bytes.
    static bool fill(Ring& ring, u16 slot, const std::vector<Buffer>& bytes);
    // Before the answer is submitted on another ring, where the kernel would not find the slot.
    static void clear(Ring& ring, u16 slot);

private:
    std::vector<std::byte*> pools_;
    std::size_t poolBytes_ = 0;
};

} // namespace skua::fuse
