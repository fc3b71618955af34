// ZeroCopy: queues on which the driver copies the answer to a READ straight into the page cache (Linux 7.3, as root).
//
// Without it, the bytes are copied into a ring entry, and from there by the kernel. With it, the kernel puts the pages
// into a slot of the ring's buffer table. The ring can fill them only by reading from a descriptor, so the bytes pass through a
// pipe that refers to their memory. The payloads of all other requests of such a queue lie in a pool, in which the kernel chooses
// the place.
//
// Only the ring that has fetched such a request can answer it, so a mount with data loops does without. So do direct reads: after
// an abort of the connection, their pages are the program's memory again, and the kernel would still let the driver fill them.
#pragma once

#include <vector>
#include "core/async/ring.h"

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
    void begin(Ring& ring, int device, Shape shape);
    std::size_t queues() const { return pools_.size(); }
    // Null: this queue has no zero-copy.
    std::byte* poolOf(u16 queue) const { return queue < pools_.size() ? pools_[queue] : nullptr; }

    // False: the pages do not have all bytes.
    bool fill(Ring& ring, u16 slot, std::span<const iovec> bytes);

private:
    bool openPipe();
    void closePipe();
    std::size_t pass(Ring& ring, u16 slot, std::size_t at, std::span<const iovec> bytes);

    int pipe_[2] = {-1, -1}; // empty between two calls
    std::vector<std::byte*> pools_;
    std::size_t poolBytes_ = 0;
};

} // namespace skua::fuse
