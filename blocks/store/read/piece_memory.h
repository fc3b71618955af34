// PieceMemory: buffers of kMaxPiece bytes in huge pages, for a cache that also holds smaller things.
//
// It takes memory as it is needed and reuses it, as a BufferPool does. Unlike a pool, it can return unused memory to the system,
// so that a cache which has turned from large extents to small ones does not occupy its limit twice. Buffers stay valid after
// its end, and any thread may release them. Everything else belongs to one thread.
#pragma once

#include <mutex>
#include <vector>
#include "core/async/buffer.h"

namespace skua::blocks {

class PieceMemory {
public:
    explicit PieceMemory(u64 usual_bytes); // far beyond so many, buffers are not in huge pages

    Buffer take();
    // Returns the memory of unused buffers while all buffers together occupy clearly more than `bytes`.
    void shrinkTo(u64 bytes);
    u64 residentBytes() const { return residentBytes_; }

private:
    struct Unused {
        std::mutex lock;
        std::vector<Buffer> buffers; // guarded by lock
    };
    Buffer takeUnused(); // The result is empty if all buffers are in use.

    BufferPool pool_;
    std::shared_ptr<Unused> unused_ = std::make_shared<Unused>();
    u64 residentBytes_ = 0;
};

} // namespace skua::blocks
