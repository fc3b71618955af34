#include "blocks/store/segment_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cstring>
#include <filesystem>
#include "core/base/descriptors.h"
#include "core/base/durable.h"
#include "core/base/log.h"

namespace skua::blocks {

namespace {

Error cannotOpen(const std::string& path, int error) {
    const bool passing = error == EMFILE || error == ENFILE || error == ENOMEM; // says nothing about the disk
    if (error == EMFILE || error == ENFILE) noteNoDescriptor();
    return {passing ? Code::Unavailable : fromErrno(error), fmt::format("{} cannot be opened: {}", path, std::strerror(error))};
}

// The following functions block.
u64 occupiedBy(int fd) {
    struct stat file{};
    return ::fstat(fd, &file) == 0 ? static_cast<u64>(file.st_blocks) * S_BLKSIZE : 0;
}

// Returns errno, or 0.
int changeRange(int fd, int mode, Slots::Range range) {
    while (::fallocate(fd, mode, static_cast<off_t>(range.offset), static_cast<off_t>(range.length)) < 0)
        if (errno != EINTR) return errno;
    return 0;
}

// Returns the space that the file occupies.
Result<u64> makeSparseFile(const std::string& folder, const std::string& path, u64 size) {
    const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0) return fileError(path, errno);
    const int error = ::ftruncate(fd, static_cast<off_t>(size)) == 0 && ::fsync(fd) == 0 ? 0 : errno;
    const u64 occupied = occupiedBy(fd);
    ::close(fd);
    Result<> made = error == 0 ? durable::syncFolder(folder) : Result<>(fileError(path, error));
    if (made) return occupied;
    ::unlink(path.c_str());
    return made.error();
}

} // namespace

Error fileError(const std::string& path, int error) {
    if (error == EMFILE || error == ENFILE) noteNoDescriptor();
    return {fromErrno(error), fmt::format("{}: {}", path, std::strerror(error))};
}

// --- at the start ------------------------------------------------------------------------------------------

Result<> SegmentFiles::prepare() {
    const std::string folder = dir_ + "/segments";
    TRY_OK(durable::makeFolders(folder));
    folder_ = OwnedFd(::open(folder.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!folder_.isOpen()) return cannotOpen(folder, errno);
    // Where O_DIRECT is refused (some file systems in containers) everything works, a little slower.
    const OwnedFd probe(::open((dir_ + "/FORMAT").c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
    if (!probe.isOpen() && errno == EINVAL) {
        direct_ = false;
        log::warn("no O_DIRECT dir={}: buffered writes with fdatasync", dir_);
    }
    return Ok{};
}

Result<> SegmentFiles::restore(u32 segment, const std::map<u64, Buffer>& by_offset) {
    TRY(const OwnedFd fd, openBlocking(segment));
    int error = 0;
    for (const auto& [offset, bytes] : by_offset) {
        const Buffer aligned = Buffer::copyOf(bytes.view());
        const ssize_t n = ::pwrite(fd.get(), aligned.data(), aligned.size(), static_cast<off_t>(offset));
        if (n != static_cast<ssize_t>(aligned.size())) error = n < 0 ? errno : ENOSPC;
    }
    if (::fdatasync(fd.get()) < 0) error = errno;
    if (error != 0) return fileError(path(segment), error);
    return Ok{};
}

// Without the file its blocks are bad, until a start finds it again.
Result<std::optional<u64>> SegmentFiles::load(u32 segment) {
    lastSegment_ = std::max(lastSegment_, segment);
    auto fd = openBlocking(segment);
    struct stat file{};
    if (fd && ::fstat(fd->get(), &file) < 0) {
        const int error = errno;
        fd = cannotOpen(path(segment), error);
    }
    if (!fd) {
        if (fd.code() != Code::NotFound && fd.code() != Code::Io) return fd.error();
        health_.noteDamage(fd.error().detail);
        return std::optional<u64>();
    }
    if (static_cast<u64>(file.st_size) >= options_.segment) return std::optional(static_cast<u64>(file.st_blocks) * S_BLKSIZE);
    health_.noteDamage(fmt::format("{} has become shorter", path(segment)));
    return std::optional<u64>(0);
}

// A file without a row was being made or given back when the process ended. One is removed. More of them are left alone: a file
// system that forgot what was removed may have brought them back, but the index may also be an older copy that does not know
// them.
Result<> SegmentFiles::removeUnused(const std::map<u32, bool>& known) {
    std::vector<std::filesystem::path> unused;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(dir_ + "/segments", error)) {
        const u32 n = static_cast<u32>(std::strtoul(entry.path().filename().c_str(), nullptr, 10));
        if (!known.contains(n)) unused.push_back(entry.path());
        lastSegment_ = std::max(lastSegment_, n);
    }
    if (error) return Error(fromErrno(error.value()), fmt::format("{}/segments cannot be read: {}", dir_, error.message()));
    if (unused.empty() || !health_.damage().empty()) return Ok{};
    if (unused.size() == 1) {
        (void)durable::remove(unused[0]); // else the next start does it
        return Ok{};
    }
    std::sort(unused.begin(), unused.end());
    std::string names;
    for (const auto& file : unused) names += " " + file.filename().string();
    health_.setNotice(fmt::format(
        "The disk {} has {} files in {}/segments that its index does not know. Remove them to free space ({}), unless the index "
        "was replaced by an older copy.",
        dir_, unused.size(), dir_, names.substr(1, 200)));
    log::warn("unknown segment files dir={} files=\"{}\"", dir_, names.substr(1));
    return Ok{};
}

// --- descriptors ---------------------------------------------------------------------------------------------

// Not by its path: another disk may have been mounted there since.
Result<OwnedFd> SegmentFiles::openBlocking(u32 segment) const {
    const std::string name = fmt::format("{:06}", segment);
    const int flags = O_CLOEXEC | (direct_ ? O_DIRECT : 0);
    int fd = ::openat(folder_.get(), name.c_str(), O_RDWR | flags);
    // The kernel remounts a file system read-only after errors. Its blocks must stay readable, and writes fail by themselves.
    if (fd < 0 && errno == EROFS) fd = ::openat(folder_.get(), name.c_str(), O_RDONLY | flags);
    const int error = errno;
    if (fd < 0) return cannotOpen(path(segment), error);
    // A new access time would cost a read a write to the journal. Only the file's owner may turn it off.
    (void)::fcntl(fd, F_SETFL, flags | O_NOATIME);
    return OwnedFd(fd);
}

// Forgets the unused files beyond the limit, the least recently used first, and returns their descriptors.
std::vector<OwnedFd> SegmentFiles::takeSurplusFiles() {
    std::vector<std::pair<u64, u32>> unused;
    for (const auto& [segment, file] : files_)
        if (file.use_count() == 1) unused.emplace_back(file->used, segment);
    std::ranges::sort(unused);
    std::vector<OwnedFd> surplus;
    for (const auto& [_, segment] : unused) {
        if (files_.size() <= options_.open_segments) break;
        surplus.push_back(takeDescriptor(segment));
    }
    return surplus;
}

OwnedFd SegmentFiles::takeDescriptor(u32 segment) {
    const auto file = files_.extract(segment);
    return file ? std::move(file.mapped()->fd) : OwnedFd();
}

Task<Result<SegmentFilePtr>> SegmentFiles::open(u32 segment) {
    const auto [at, missing] = files_.try_emplace(segment);
    if (missing) at->second = std::make_shared<SegmentFile>();
    const SegmentFilePtr file = at->second;
    file->used = ++fileUses_;
    if (missing) {
        std::vector<OwnedFd> surplus = takeSurplusFiles();
        auto job = io_.run<OwnedFd>(Access::kRead, [&] {
            surplus.clear();
            return openBlocking(segment);
        });
        auto opened = co_await std::move(job);
        if (opened) {
            file->fd = std::move(*opened);
        } else {
            file->trouble = opened.error();
            files_.erase(segment);
        }
        file->opened.set();
    }
    auto opened = file->opened.wait();
    (void)co_await opened;
    if (!file->fd.isOpen()) co_return file->trouble;
    co_return file;
}

Task<Result<SegmentFilePtr>> SegmentFiles::openToChange(u32 segment) {
    const auto file = co_await open(segment);
    if (!file && file.code() != Code::Unavailable) health_.noteTrouble("open failed", file.error());
    co_return file;
}

// --- bytes ---------------------------------------------------------------------------------------------------

Task<Result<>> SegmentFiles::write(SegmentFile& file, std::vector<Buffer> parts, u64 at) {
    const auto done = co_await io_.writeAll(file.fd.get(), parts, at);
    file.written = true;
    co_return done;
}

// Everything written to the segment before this call is durable when it returns. Callers share syncs: one
// that began before the last write ended does not count, the next one serves all that wait.
Task<Result<>> SegmentFiles::sync(SegmentFilePtr file) {
    SegmentFile& f = *file;
    const u64 mine = f.begun + (f.written ? 1 : 0);
    while (f.ended < mine && !f.broken) {
        if (f.syncing) {
            auto other = f.synced.wait();
            (void)co_await other;
            continue;
        }
        f.syncing = true;
        f.written = false;
        const u64 number = ++f.begun;
        const auto done = co_await io_.sync(f.fd.get());
        f.syncing = false;
        if (done) {
            f.ended = number;
        } else {
            // What the kernel still had of it may be gone, and it tells only once: nothing in it is trusted to
            // become durable any more.
            f.broken = true;
            health_.noteTrouble("sync failed", done.error());
            health_.becomeReadOnly("a sync failed");
        }
        f.synced.pulse();
    }
    if (f.broken) co_return Error(Code::Io, dir_ + ": a sync failed");
    co_return Ok{};
}

// --- disk space ----------------------------------------------------------------------------------------------

Task<Result<std::pair<u32, u64>>> SegmentFiles::make() {
    const u32 segment = ++lastSegment_;
    auto job = io_.run<u64>(Access::kWrite, [&] { return makeSparseFile(dir_ + "/segments", path(segment), options_.segment); });
    CO_TRY(const u64 occupied, co_await std::move(job));
    co_return std::pair(segment, occupied);
}

Task<std::pair<int, u64>> SegmentFiles::changeAllocation(const SegmentFile& file, int mode,
                                                         const std::vector<Slots::Range>& ranges, u64 needed) {
    int error = ECANCELED; // it stays so if the disk is closed
    u64 occupied = 0, available = 0;
    auto job = io_.run(Access::kWrite, [&] {
        error = needed > 0 && availableIn(dir_) < needed ? ENOSPC : 0;
        for (const Slots::Range& range : ranges)
            if (error == 0) error = changeRange(file.fd.get(), mode, range);
        occupied = occupiedBy(file.fd.get());
        available = availableIn(dir_);
        return Ok{};
    });
    (void)co_await std::move(job);
    health_.noteFileSystemFree(available);
    co_return std::pair(error, occupied);
}

Task<> SegmentFiles::remove(u32 segment) {
    OwnedFd fd = takeDescriptor(segment);
    u64 available = 0;
    auto job = io_.run(Access::kWrite, [&] {
        fd = OwnedFd();
        Result<> removed = durable::remove(path(segment)); // so a crash leaves at most one file without a row
        available = availableIn(dir_);
        return removed;
    });
    const auto gone = co_await std::move(job);
    health_.noteFileSystemFree(available);
    if (!gone) log::warn("segment not removed dir={} error=\"{}\"", dir_, gone.error().message());
}

} // namespace skua::blocks
