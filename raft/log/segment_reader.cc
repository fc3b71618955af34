#include "raft/log/segment_reader.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>

namespace skua::raft {

SegmentReader::~SegmentReader() {
    for (const int fd : fds_) ::close(fd);
}

Result<SegmentBytes> SegmentReader::open(u64 number, const std::string& path) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd >= 0) fds_.push_back(fd);
    struct stat st;
    if (fd < 0 || fstat(fd, &st) != 0) return Error(Code::Io, path + ": cannot read it: " + std::strerror(errno));
    return SegmentBytes(number, static_cast<u64>(st.st_size), [this, fd](u64 at, std::size_t n) { return bytes(fd, at, n); });
}

std::string_view SegmentReader::bytes(int fd, u64 at, std::size_t bytes) {
    if (fd != fd_ || at < at_ || at + bytes > at_ + filled_) {
        fd_ = fd;
        at_ = at;
        filled_ = 0;
        window_.resize(std::max({window_.size(), kReadPiece, bytes}));
        // A piece ends early in front of what cannot be read: only who needs those bytes asks for them.
        while (filled_ < window_.size()) {
            const i64 got = read_(fd, window_.data() + filled_, window_.size() - filled_, at + filled_);
            if (got < 0 && errno == EINTR) continue;
            if (got <= 0) break;
            filled_ += static_cast<std::size_t>(got);
        }
    }
    const std::size_t from = static_cast<std::size_t>(at - at_);
    return {window_.data() + from, std::min(bytes, filled_ - from)};
}

} // namespace skua::raft
