// OpenFiles: the handles whose RELEASE has not arrived yet, and the reads that may keep the kernel from sending it.
#pragma once

#include <algorithm>
#include <map>
#include "core/base/types.h"

namespace skua::fuse {

struct FileHandle;

class OpenFiles {
public:
    // A handle is listed as long as this lives.
    class Listed {
    public:
        Listed(OpenFiles& files, u64 number, FileHandle& handle) : files_(files), number_(number) {
            files_.handles_[number_] = &handle;
        }
        ~Listed() { files_.handles_.erase(number_); }
        Listed(const Listed&) = delete;

    private:
        OpenFiles& files_;
        const u64 number_;
    };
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
