// SegmentReader: the files of a log, read in pieces through one window: a start needs a MiB of memory (or the largest write's
// size), however long the log is, and what the disk cannot read is not there (no SIGBUS, as a mapped file gives).
//
// Thread-safety: a value. What it opened is read only while it lives.
#pragma once

#include "core/base/result.h"
#include "raft/log/segment_scan.h"

namespace skua::raft {

inline constexpr std::size_t kReadPiece = 1u << 20;

class SegmentReader {
public:
    using Read = std::function<i64(int fd, char* to, std::size_t bytes, u64 at)>; // as pread
    explicit SegmentReader(Read read) : read_(std::move(read)) {}
    ~SegmentReader();
    SegmentReader(const SegmentReader&) = delete;

    Result<SegmentBytes> open(u64 number, const std::string& path);

private:
    std::string_view bytes(int fd, u64 at, std::size_t bytes);

    Read read_;
    std::vector<int> fds_;
    // What the window shows.
    std::vector<char> window_;
    int fd_ = -1;
    u64 at_ = 0;
    std::size_t filled_ = 0;
};

} // namespace skua::raft
