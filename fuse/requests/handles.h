// FileHandle: an open file of the kernel. The kernel keeps its address and gives it back with each request, RELEASE last.
// What goes on after an answer holds the node, not the handle.
#pragma once

#include <algorithm>
#include <map>
#include "client/vfs/file.h"
#include "fuse/cache/kernel_node.h"
#include "fuse/kernel/session.h"

namespace skua::fuse {

struct FileHandle : vfs::File {
    using File::File;
    bool left = false;     // its process has closed it
    bool uncached = false; // it bypasses the page cache, which other handles still use (open.cc)
    bool flushed = false;  // a descriptor of it was closed since it was last used to ask for a lock
};

inline FileHandle& handleOf(const fuse_file_info& fi) { return *reinterpret_cast<FileHandle*>(fi.fh); }

// The handles whose RELEASE has not arrived yet, and the reads that may keep the kernel from sending it.
class OpenFiles {
public:
    void add(FileHandle& handle) {
        handles_[handle.number()] = &handle;
        kernel(handle.node()).editors += handle.edits();
    }
    void remove(const FileHandle& handle) {
        handles_.erase(handle.number());
        kernel(handle.node()).editors -= handle.edits();
    }
    // By File::number(). The pointers are valid until the next await.
    const std::map<u64, FileHandle*>& all() const { return handles_; }
    const FileHandle* find(u64 number) const {
        const auto found = handles_.find(number);
        return found == handles_.end() ? nullptr : found->second;
    }

    // Lives as long as a READ is under way.
    class Reading {
    public:
        Reading(OpenFiles& files, u64 handle) : files_(files), number_(++files.lastRead_) { files_.reads_[number_] = handle; }
        ~Reading() { files_.reads_.erase(number_); }
        Reading(const Reading&) = delete;

    private:
        OpenFiles& files_;
        const u64 number_;
    };
    u64 lastRead() const { return lastRead_; }
    // Whether the reads up to number `last` may delay this handle's RELEASE. The kernel sends it after the handle's own
    // read-ahead, and queues it behind that of other files if too much is under way.
    bool delayRelease(u64 handle, u64 last) const {
        const auto end = reads_.upper_bound(last);
        return static_cast<std::size_t>(std::distance(reads_.begin(), end)) >= kCongested ||
               std::any_of(reads_.begin(), end, [&](const auto& read) { return read.second == handle; });
    }

private:
    static constexpr std::size_t kCongested = 64;
    std::map<u64, FileHandle*> handles_;
    std::map<u64, u64> reads_; // number -> handle
    u64 lastRead_ = 0;
};

} // namespace skua::fuse
