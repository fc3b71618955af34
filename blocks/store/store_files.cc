// The segment files that are open. A disk has tens of thousands of them, so only those that were used last keep a descriptor.
//
// A file stays open while a FilePtr refers to it. A block that is being written holds one until its sync has ended, because the
// kernel may forget a write error of a file that nobody has open.
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include "blocks/store/store.h"
#include "core/base/descriptors.h"

namespace skua::blocks {

namespace {
Error cannotOpen(const std::string& path, int error) {
    const bool passing = error == EMFILE || error == ENFILE || error == ENOMEM; // says nothing about the disk
    if (error == EMFILE || error == ENFILE) noteNoDescriptor();
    return {passing ? Code::Unavailable : fromErrno(error), fmt::format("{} cannot be opened: {}", path, std::strerror(error))};
}
} // namespace

Store::SegmentFile::~SegmentFile() {
    if (fd >= 0) ::close(fd);
}

std::string Store::segmentPath(u32 segment) const { return fmt::format("{}/segments/{:06}", dir_, segment); }

Result<> Store::openSegmentFolder() {
    const std::string path = dir_ + "/segments";
    segmentFolder_ = ::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (segmentFolder_ < 0) return cannotOpen(path, errno);
    return Ok{};
}

// Not by its path: another disk may have been mounted there since.
Result<int> Store::openSegment(u32 segment) const {
    const std::string name = fmt::format("{:06}", segment);
    const int flags = O_CLOEXEC | (direct_ ? O_DIRECT : 0);
    int fd = ::openat(segmentFolder_, name.c_str(), O_RDWR | flags);
    // The kernel remounts a file system read-only after errors. Its blocks must stay readable, and writes fail by themselves.
    if (fd < 0 && errno == EROFS) fd = ::openat(segmentFolder_, name.c_str(), O_RDONLY | flags);
    const int error = errno;
    if (fd < 0) return cannotOpen(segmentPath(segment), error);
    return fd;
}

Result<struct stat> Store::examineSegment(u32 segment) const {
    TRY(const int fd, openSegment(segment));
    struct stat file{};
    const int error = ::fstat(fd, &file) == 0 ? 0 : errno;
    ::close(fd);
    if (error != 0) return cannotOpen(segmentPath(segment), error);
    return file;
}

// Forgets the unused files beyond the limit, the least recently used first, and returns their descriptors.
std::vector<int> Store::takeSurplusFiles() {
    std::vector<std::pair<u64, u32>> unused;
    for (const auto& [segment, file] : files_)
        if (file.use_count() == 1) unused.emplace_back(file->used, segment);
    std::ranges::sort(unused);
    std::vector<int> surplus;
    for (const auto& [_, segment] : unused) {
        if (files_.size() <= options_.open_segments) break;
        surplus.push_back(takeDescriptor(segment));
    }
    return surplus;
}

int Store::takeDescriptor(u32 segment) {
    const auto file = files_.extract(segment);
    return file ? std::exchange(file.mapped()->fd, -1) : -1;
}

Task<Result<Store::FilePtr>> Store::fileOf(u32 segment) {
    const auto [at, missing] = files_.try_emplace(segment);
    if (missing) at->second = std::make_shared<SegmentFile>();
    const FilePtr file = at->second;
    file->used = ++fileUses_;
    if (missing) {
        const std::vector<int> surplus = takeSurplusFiles();
        int fd = -1;
        auto job = io_.run(Access::kRead, [&]() -> Result<> {
            for (const int other : surplus) ::close(other);
            TRY(fd, openSegment(segment));
            return Ok{};
        });
        const auto opened = co_await std::move(job);
        file->fd = fd;
        if (!opened) {
            file->trouble = opened.error();
            files_.erase(segment);
        }
        file->opened.set();
    }
    auto opened = file->opened.wait();
    (void)co_await opened;
    if (file->fd < 0) co_return file->trouble;
    co_return file;
}

Task<Result<Store::FilePtr>> Store::fileToChange(u32 segment) {
    const auto file = co_await fileOf(segment);
    if (!file && file.code() != Code::Unavailable) noteTrouble("open failed", file.error());
    co_return file;
}

} // namespace skua::blocks
