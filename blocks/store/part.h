// StorePart: what the parts of a Store (store.h) have in common. Each part that waits or touches the disk is a subclass.
//
// The Store owns the Context and all parts, so a part may keep references to them. Everything runs on the ring's thread, except
// for the calls that say that they block. Only DiskIo touches the disk, so that a slow disk is slow alone.
#pragma once

#include "blocks/store/disk_io.h"
#include "blocks/store/index/index.h"
#include "core/data/checksum.h"

namespace skua::blocks {

struct StoreOptions {
    u64 capacity = 0, segment = 0; // bytes
    u64 expire_ns = kMinute;       // of an open block that nothing is heard of
    u32 max_open = 1024;           // blocks being written
    u32 max_open_per_owner = 256;
    u32 max_writes = 64, max_reads = 64; // pieces on their way to and from the disk
    u32 max_waiting = 4096;              // requests that wait for one of these: then Busy
    u64 ahead = 32u << 20;               // bytes that are reserved ahead of need, in all classes together; 0: none
    u64 cache = 64u << 20;               // bytes of memory for what was read (block_cache.h)
    u64 quiet_ns = kSecond;              // a disk is idle after so long without a request
    u64 compact_ns = 20 * kSecond;       // the shortest pause between two compactions of small blocks
    bool new_disk = true;                // its index is made if it is not there
    u64 silent_ns = kMinute;             // a disk that cannot be read, or hangs, for so long counts as missing
    bool only_disk = true;               // of its process: it may use the main loop's ring
    u64 stall_ns = 5 * kSecond;          // see Health::stalls()
    u32 open_segments = 64;              // files that stay open; more only while they are in use
    u32 open_index_files = Index::kOpenFiles;
    u32 format = 0;         // of the disk
    Loops* loops = nullptr; // for checksums; they outlive the store
};

// What readers and writers do with the disk. They count it here, and background work gives way to them.
struct Traffic {
    u32 users = 0;   // open blocks and reads
    u32 waiting = 0; // reads and pieces that wait for a permit
    Monotonic last_use;
    u64 written_bytes = 0, read_bytes = 0;
};

struct IdHash {
    std::size_t operator()(const BlockId& id) const noexcept { return static_cast<std::size_t>(BlockMix(id)(0)); }
};

class StorePart {
public:
    struct Context {
        Ring& ring;
        const std::string dir;
        const StoreOptions options;
        DiskIo io{ring};
        Traffic traffic{};
        TaskGroup tasks{}; // Store::stop() waits for them
        Event stopping{};
    };
    explicit StorePart(Context& c)
        : ring_(c.ring),
          dir_(c.dir),
          options_(c.options),
          io_(c.io),
          traffic_(c.traffic),
          tasks_(c.tasks),
          stopping_(c.stopping) {}

protected:
    // Waits for `ns`, or until the store stops.
    Task<> rest(u64 ns) {
        auto pause = stopping_.wait(ring_, ns);
        (void)co_await pause;
    }

    Ring& ring_;
    const std::string& dir_;
    const StoreOptions& options_;
    DiskIo& io_;
    Traffic& traffic_;
    TaskGroup& tasks_;
    Event& stopping_;
};

} // namespace skua::blocks
