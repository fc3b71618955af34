// Disk: the folder of one block service: whose it is, and that nobody else has it open.
//
//   DIR/FORMAT     kind = skua-blocks          refused if it is something else's
//                  version = 2                 refused if this build does not know it (core/base/folder_format.h)
//                  cluster = 0123456789abcdef  refused if it is another's
//                  uuid = 0123456789abcdef     drawn by format(); by it the registry knows a repeat
//                  service = 7                 0 until the registry has given a number
//                  incarnation = 1
//                  capacity = 107374182400     bytes
//                  segment = 67108864          bytes of a segment file
//                  sum = 0123456789abcdef      of the lines before; none in folders of earlier releases
//
// An empty folder is never taken for a new disk: format() makes one, and nothing else does. All calls
// block; thread-safety: none.
#pragma once

#include <string>
#include "blocks/store/owned_fd.h"
#include "core/base/result.h"
#include "core/base/version.h"

namespace skua::blocks {

struct DiskFormat {
    u32 version = kOldestLevel;
    ClusterId cluster;
    u64 uuid = 0;
    BlockServiceId service;
    Incarnation incarnation;
    u64 capacity = 0, segment = 0;
};

inline constexpr u64 kLeastCapacity = 128u << 20;

// The last line of a disk's text files has the sum of all lines before it. Earlier releases wrote none, which is no
// contradiction.
std::string sumLine(std::string_view text);
bool contradictsItsSum(std::string_view text);

// Bytes of a segment file on a disk of this capacity.
u64 segmentBytesFor(u64 capacity);

class Disk {
public:
    // Makes DIR (which may exist and be empty) a disk of this cluster. Exists: it is one already, or holds
    // other things. capacity 0: all that the file system has.
    static Result<> format(const std::string& dir, ClusterId cluster, u64 capacity);
    // Takes the lock. The messages name both sides: what was expected, and what is there.
    static Result<Disk> open(const std::string& dir, ClusterId cluster);
    // The same of any cluster, for `inspect`.
    static Result<Disk> openAny(const std::string& dir);

    const std::string& dir() const { return dir_; }
    const DiskFormat& info() const { return format_; }
    // A change in two steps. write() makes it durable; it may run on another thread while info() is used. adopt() does not block.
    Result<> write(const DiskFormat& format) const;
    void adopt(const DiskFormat& format) { format_ = format; }
    // Lets another process open the disk.
    void unlock() { lock_ = OwnedFd(); }

private:
    Disk(std::string dir, DiskFormat format, OwnedFd lock) : dir_(std::move(dir)), format_(format), lock_(std::move(lock)) {}
    std::string dir_;
    DiskFormat format_;
    OwnedFd lock_;
};

} // namespace skua::blocks
