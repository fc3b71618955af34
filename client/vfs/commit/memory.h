// Memory: where bytes live that programs wrote and nobody has committed yet.
//
// Up to `limit` bytes of a mount in memory; past that in unlinked temporary files ($TMPDIR, else /var/tmp),
// mapped, so that whoever reads them need not know. A Buffer gives its share back when its last holder lets
// go. Belongs to the mount's thread.
#pragma once

#include <memory>
#include <string>
#include "core/async/buffer.h"
#include "core/base/result.h"

namespace skua::vfs {

class Memory {
public:
    static constexpr std::size_t kPooled = 1u << 20; // buffers of this size are reused

    explicit Memory(u64 limit);
    // Not zeroed. NoSpace: no memory left, and none on disk; the detail says where.
    Result<Buffer> allocate(std::size_t size);
    u64 used() const { return *used_; } // bytes in memory
    u64 spilled() const { return *spilled_; }

private:
    Result<Buffer> spill(std::size_t size);

    const u64 limit_;
    const std::shared_ptr<u64> used_ = std::make_shared<u64>(); // Buffers may outlive this object.
    const std::shared_ptr<u64> spilled_ = std::make_shared<u64>();
    BufferPool pool_;
    Buffer window_; // the unused rest of a temporary file
};

} // namespace skua::vfs
