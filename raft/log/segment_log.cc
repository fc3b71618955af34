#include "raft/log/segment_log.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include "core/async/buffer.h"
#include "core/base/durable.h"
#include "core/base/log.h"
#include "core/store/room_files.h"
#include "raft/log/segment_reader.h"

namespace skua::raft {

namespace {

Error fileError(const std::string& path, const char* what) {
    const Code code = errno == ENOSPC || errno == EDQUOT ? Code::NoSpace : Code::Io;
    return Error(code, path + ": " + what + ": " + std::strerror(errno));
}

void giveBackTail(const std::string& path, u64 used, u64 size) {
    if (used >= size) return;
    const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
    if (fd < 0) return;
    (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(used), static_cast<off_t>(size - used));
    ::close(fd);
}

} // namespace

std::string SegmentLog::pathOf(u64 segment) const { return fmt::format("{}/segment-{:012}", dir_, segment); }

// Every block written once: overwriting later changes nothing but data. A spare file has its blocks already.
Result<int> SegmentLog::makeSegment(const std::string& path, u64 bytes) const {
    const std::string temporary = path + ".new";
    const bool spare = std::rename(sparePath().c_str(), temporary.c_str()) == 0;
    // It was a segment: nobody may find its old name again once it is filled with zeros.
    if (spare) TRY_OK(durable::syncFolder(dir_));
    int fd = ::open(temporary.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return fileError(temporary, "cannot make it");
    auto give_up = [&](const char* what) {
        Error e = fileError(temporary, what);
        ::close(fd);
        ::unlink(temporary.c_str());
        return e;
    };
    // An allocation that fails takes what there is for a moment, and RocksDB must not meet that.
    struct statvfs st;
    if (!spare && !options_.allocate && statvfs(dir_.c_str(), &st) == 0 &&
        st.f_bavail * st.f_frsize < bytes + store::RoomFiles::kLeastRoom) {
        errno = ENOSPC;
        return give_up("cannot allocate it");
    }
    const int refused = options_.allocate ? options_.allocate(fd, bytes) : posix_fallocate(fd, 0, static_cast<off_t>(bytes));
    if (refused != 0) {
        errno = refused;
        return give_up("cannot allocate it");
    }
    if (spare && ftruncate(fd, static_cast<off_t>(bytes)) != 0) return give_up("cannot size it"); // No old record may stay.
    const std::size_t chunk = std::min<std::size_t>(bytes, 4u << 20);
    Buffer zeros = Buffer::allocate(chunk);
    std::memset(zeros.data(), 0, chunk);
    // Past the page cache, where there is such a way: copying all that nothing there cost a twentieth of a create.
    (void)fcntl(fd, F_SETFL, O_RDWR | O_DIRECT);
    for (u64 at = 0; at < bytes; at += chunk) {
        const std::size_t n = std::min<std::size_t>(chunk, bytes - at);
        errno = ENOSPC; // of a short write
        if (pwrite(fd, zeros.data(), n, static_cast<off_t>(at)) != static_cast<ssize_t>(n)) return give_up("cannot fill it");
    }
    if (fdatasync(fd) != 0) return give_up("cannot sync it");
    ::close(fd);
    if (const Result<> named = durable::rename(temporary, path); !named) {
        ::unlink(temporary.c_str());
        return named.error();
    }
    fd = ::open(path.c_str(), O_RDWR | O_DIRECT | O_CLOEXEC);
    if (fd < 0 && errno == EINVAL) fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC); // no O_DIRECT here
    if (fd < 0) return fileError(path, "cannot open it");
    return fd;
}

Result<std::unique_ptr<SegmentLog>> SegmentLog::open(Ring& ring, Offload& offload, std::string dir, SegmentLogOptions options,
                                                     const std::function<void(const Record&)>& visit) {
    std::unique_ptr<SegmentLog> log(new SegmentLog(ring, offload, std::move(dir), options));
    TRY_OK(durable::makeFolders(log->dir_));
    std::error_code ec;
    std::vector<u64> numbers;
    for (const auto& entry : std::filesystem::directory_iterator(log->dir_, ec)) {
        const std::string name = entry.path().filename();
        if (name.ends_with(".new")) ::unlink(entry.path().c_str()); // was never finished
        else if (name.starts_with("segment-")) numbers.push_back(std::strtoull(name.c_str() + 8, nullptr, 10));
    }
    LogExtent extent = log->extentFile_.read();
    if (options.in_spite_of_damage) extent.oldest = 0; // Older segments may have come back from a backup.
    if (options.was_written) extent.durable = std::max<u64>(extent.durable, 1);
    SegmentRecovery found;
    {
        SegmentReader reader(options.read ? options.read : [](int fd, char* to, std::size_t n, u64 at) -> i64 {
            return pread(fd, to, n, static_cast<off_t>(at));
        });
        std::vector<SegmentBytes> segments;
        for (u64 number : numbers) {
            TRY(SegmentBytes segment, reader.open(number, log->pathOf(number)));
            segments.push_back(std::move(segment));
        }
        found = recoverSegments(options.log_id, std::move(segments), extent, visit);
    } // an open file keeps its room when it is removed
    const Scan& scan = found.scan;
    log->trouble_ = scan.trouble;
    log->writer_.startAfter(found);
    log->noted_ = scan.last_write;
    if (scan.corrupt && !options.in_spite_of_damage) {
        log->failed_ = true; // nothing is appended behind damage: a human looks first
        return log;
    }
    // Before it goes, the newest one is another.
    if (scan.unwritten.contains(extent.newest)) TRY_OK(log->extentFile_.write(log->writer_.extent()));
    log->removeFiles(log->forget({scan.unwritten.begin(), scan.unwritten.end()}), false);
    const u64 next = found.next;
    log->newBytes_ = options.idle_segment_bytes != 0 ? options.idle_segment_bytes : options.segment_bytes;
    log->opened_ = ring.now();
    auto made = log->makeSegment(log->pathOf(next), log->newBytes_);
    if (!made && made.code() == Code::NoSpace) {
        // Nothing is appended to old ones any more: what they have behind their last record is room.
        for (const auto& [segment, end] : scan.ends)
            if (log->writer_.closed().contains(segment)) giveBackTail(log->pathOf(segment), end, options.segment_bytes);
        made = log->makeSegment(log->pathOf(next), log->newBytes_);
    }
    if (!made && made.code() != Code::NoSpace) return made.error();
    if (made) {
        log->fd_ = *made;
        log->writer_.openSegment(next, log->newBytes_);
    } else { // the first append waits for room
        log->cramped_ = true;
        log::error("log has no room for a first segment why=\"{}\"", made.error().message());
        log->tasks_.spawn(log->prepareNext());
    }
    return log;
}

SegmentLog::~SegmentLog() {
    for (int fd : retired_) ::close(fd);
    if (fd_ >= 0) ::close(fd_);
    if (nextFd_ >= 0) ::close(nextFd_);
}

Task<> SegmentLog::prepareNext() {
    preparing_ = true;
    const std::string path = pathOf(writer_.segment() + 1);
    auto maySay = [this] { // each append tries again
        const bool may = said_.value == 0 || ring_.now().value >= said_.value + kMinute;
        if (may) said_ = ring_.now();
        return may;
    };
    while (!closing_ && nextFd_ < 0) {
        Result<int> made = 0;
        nextBytes_ = newBytes_;
        auto job = offload_.run([&] { made = makeSegment(path, nextBytes_); });
        co_await job;
        if (made) {
            nextFd_ = *made;
            cramped_ = false;
        } else if (made.code() != Code::NoSpace) {
            if (maySay()) log::error("log segment={} failed why=\"{}\"", path, made.error().message());
            break;
        } else {
            if (!std::exchange(cramped_, true) && maySay())
                log::error("log has no room, it goes on to the end of its segment why=\"{}\"", made.error().message());
            auto room = room_.wait(ring_, kLogRoomRetryNs);
            (void)co_await room;
        }
    }
    preparing_ = false;
    prepared_.pulse();
}

Task<> SegmentLog::settled() {
    closing_ = true;
    room_.pulse();
    co_await tasks_.all();
}

Task<Result<>> SegmentLog::nextSegment(const std::vector<RecordToWrite>& records) {
    if (!SegmentWriter::suits(records, newBytes_)) newBytes_ = options_.segment_bytes;
    writer_.forgetIfEmpty();
    for (bool tried = false; !tried || (nextFd_ >= 0 && nextBytes_ != newBytes_); tried = true) {
        if (nextFd_ >= 0 && nextBytes_ != newBytes_) ::close(std::exchange(nextFd_, -1)); // A larger file takes its name.
        if (nextFd_ < 0 && !preparing_) tasks_.spawn(prepareNext());
        while (preparing_) {
            auto ready = prepared_.wait();
            (void)co_await ready;
        }
    }
    if (nextFd_ < 0) co_return Error(Code::NoSpace, "the log in " + dir_ + " cannot grow");
    if (fd_ >= 0) retired_.push_back(fd_);
    fd_ = std::exchange(nextFd_, -1);
    writer_.openSegment(writer_.segment() + 1, nextBytes_);
    opened_ = ring_.now();
    co_return Ok{};
}

Task<Result<>> SegmentLog::write(SegmentWriter::Laid laid) {
    Buffer aligned = Buffer::copyOf(laid.pages);
    const int fd = fd_;
    const u64 at = laid.at, number = laid.number;
    underWay_++;
    laying_.release();
    Operation op = ring_.writeThrough(fd, aligned.data(), aligned.size(), at);
    (void)co_await op;
    underWay_--;
    if (op.result() != static_cast<int>(aligned.size())) {
        failed_ = true;
        changed_.pulse();
        const Error why = op.result() < 0 ? kernelError(op.result(), "write") : kernelError(-ENOSPC, "short write");
        co_return why;
    }
    writer_.finished(number);
    changed_.pulse();
    while (writer_.durable() < number && !failed_) {
        auto earlier = changed_.wait();
        (void)co_await earlier;
    }
    if (writer_.durable() < number) co_return Error(Code::Io, "an earlier write of the log failed");
    if (underWay_ == 0) {
        for (int old : retired_) ::close(old);
        retired_.clear();
    }
    co_return Ok{};
}

Task<Result<>> SegmentLog::append(std::vector<RecordToWrite> records) {
    auto turn = laying_.acquire();
    co_await turn;
    if (failed_) {
        laying_.release();
        co_return Error(Code::Io, trouble_.empty() ? "the log failed earlier" : trouble_);
    }
    SegmentWriter::Laid laid;
    auto fit = writer_.lay(records, laid);
    if (fit == SegmentWriter::Fit::kNextSegment) {
        auto next = co_await nextSegment(records);
        if (!next) {
            laying_.release();
            co_return next.error();
        }
        fit = writer_.lay(records, laid);
    }
    if (fit != SegmentWriter::Fit::kHere) {
        laying_.release();
        co_return Error(Code::TooLarge, "one write of the log is larger than half a segment");
    }
    if (laid.at == 0) {
        const Result<> named = co_await storeExtent();
        if (!named) {
            failed_ = true;
            laying_.release();
            co_return named.error();
        }
    }
    if (nextFd_ < 0 && !preparing_ && writer_.nextDue()) {
        if (ring_.now().value < opened_.value + kLogBusyNs) newBytes_ = options_.segment_bytes;
        tasks_.spawn(prepareNext());
    }
    co_return co_await write(std::move(laid));
}

Task<Result<>> SegmentLog::markSynced() {
    if (!wantsMark() || failed_) co_return Ok{};
    const u64 up_to = writer_.durable();
    std::vector<RecordToWrite> nothing;
    auto done = co_await append(std::move(nothing));
    if (done) writer_.marked(up_to);
    co_return done;
}

Task<Result<>> SegmentLog::storeExtent() {
    auto turn = storing_.acquire();
    co_await turn;
    const LogExtent extent = writer_.extent();
    Result<> stored = Ok{};
    auto job = offload_.run([&] { stored = extentFile_.write(extent); });
    co_await job;
    storing_.release();
    co_return stored;
}

void SegmentLog::noteProgress() {
    if (!failed_ && !closing_ && noted_ < writer_.durable() && !std::exchange(noting_, true)) tasks_.spawn(storeProgress());
}

// One sync for each segment is enough to notice after a power cut that the whole segment is lost. If this fails, the file keeps
// an earlier extent, which is still true.
Task<> SegmentLog::storeProgress() {
    auto turn = storing_.acquire();
    co_await turn;
    const LogExtent extent = writer_.extent();
    noted_ = extent.durable;
    const bool sync = writer_.begun() && std::exchange(syncedIn_, writer_.segment()) != writer_.segment();
    auto job = offload_.run([&] { (void)extentFile_.update(extent, sync); });
    co_await job;
    storing_.release();
    noting_ = false;
}

Task<Result<>> SegmentLog::begin() {
    if (writer_.begun()) co_return Ok{};
    std::vector<RecordToWrite> nothing;
    co_return co_await append(std::move(nothing));
}

std::vector<u64> SegmentLog::closedSegments() const { return {writer_.closed().begin(), writer_.closed().end()}; }

Result<> SegmentLog::setAside(const std::vector<u64>& segments, const std::string& dir) {
    TRY_OK(durable::makeFolders(dir));
    const std::vector<u64> closed = forget(segments);
    TRY_OK(extentFile_.write(writer_.extent()));
    for (const u64 s : closed) TRY_OK(durable::rename(pathOf(s), dir / std::filesystem::path(pathOf(s)).filename()));
    return Ok{};
}

std::vector<u64> SegmentLog::forget(std::vector<u64> segments) {
    std::erase_if(segments, [this](u64 s) { return !writer_.drop(s); });
    std::sort(segments.begin(), segments.end());
    return segments;
}

// Each is gone for good before the next one goes: after a power cut the log has no gap.
void SegmentLog::removeFiles(const std::vector<u64>& segments, bool keep_spare) const {
    for (const u64 s : segments) {
        const bool kept = keep_spare && ::access(sparePath().c_str(), F_OK) != 0;
        if (kept && durable::rename(pathOf(s), sparePath())) continue;
        const Result<> done = durable::remove(pathOf(s)); // a full btrfs may refuse the rename, and not this
        if (done) continue;
        log::warn("log segment={} cannot be removed why=\"{}\"", pathOf(s), done.error().message());
        return;
    }
}

Task<> SegmentLog::drop(std::vector<u64> segments) {
    segments = forget(std::move(segments));
    if (segments.empty()) co_return;
    const Result<> stored = co_await storeExtent();
    // A full disk may refuse even that. The old extent must not stay, because it names segments that go now.
    Result<> removed = Ok{};
    if (!stored) {
        auto removal = offload_.run([&] { removed = durable::remove(dir_ + ".newest"); });
        co_await removal;
    }
    if (!removed) {
        log::warn("old log segments stay until the next start why=\"{}\"", stored.error().message());
        co_return;
    }
    // Where there is no room, the blocks of one are those of the next one.
    auto job = offload_.run([&, cramped = cramped_] { removeFiles(segments, cramped); });
    co_await job;
    room_.pulse();
}

} // namespace skua::raft
