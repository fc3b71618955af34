#include "raft/log/newest_segment.h"

#include <fcntl.h>
#include <unistd.h>
#include <xxhash.h>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include "core/base/config.h"
#include "core/base/durable.h"

namespace skua::raft {

namespace {
std::string textOf(u64 log, u64 segment) {
    const std::string text = toHex(log) + " " + toHex(segment) + " ";
    return text + toHex(XXH3_64bits(text.data(), text.size())) + "\n";
}
} // namespace

NewestSegment::NewestSegment(std::string path, u64 log) : path_(std::move(path)), log_(log) {
    std::string text = textOf(log, 0);
    const int fd = ::open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    const bool whole = pread(fd, text.data(), text.size(), 0) == static_cast<ssize_t>(text.size());
    ::close(fd);
    const Result<u64> segment = fromHex(text.substr(17, 16));
    if (whole && segment && text == textOf(log, *segment)) number_ = *segment;
}

Result<> NewestSegment::name(u64 segment) {
    const bool fresh = ::access(path_.c_str(), F_OK) != 0;
    const int fd = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const std::string text = textOf(log_, segment);
    const bool fine =
        fd >= 0 && pwrite(fd, text.data(), text.size(), 0) == static_cast<ssize_t>(text.size()) && fdatasync(fd) == 0;
    const int why = errno;
    if (fd >= 0) ::close(fd);
    if (!fine) return Error(Code::Io, path_ + ": cannot write it: " + std::strerror(why));
    if (fresh) TRY_OK(durable::syncFolder(std::filesystem::path(path_).parent_path()));
    number_ = segment;
    return Ok{};
}

} // namespace skua::raft
