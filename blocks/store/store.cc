#include "blocks/store/store.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include "core/base/durable.h"
#include "core/base/log.h"

namespace skua::blocks {
namespace {

constexpr std::size_t kCommitsTogether = 256;
constexpr u32 kErrorsPerMinute = 3;

} // namespace

Store::Store(Ring& ring, std::string dir, StoreOptions options, BufferPool& pieces)
    : ring_(ring),
      dir_(std::move(dir)),
      options_(options),
      pieces_(pieces),
      io_(ring),
      slots_(options.segment),
      writes_(options.max_writes),
      reads_(options.max_reads) {}

Store::~Store() {
    CHECK(tasks_.running() == 0);
    if (segmentFolder_ >= 0) ::close(segmentFolder_);
}

Result<> Store::start() {
    TRY_OK(prepare());
    begin();
    return Ok{};
}

Result<> Store::prepare() {
    if (!options_.only_disk) TRY_OK(io_.start());
    TRY_OK(durable::makeFolders(dir_ + "/segments"));
    TRY_OK(openSegmentFolder());
    // Where O_DIRECT is refused (some file systems in containers) everything works, a little slower.
    const int probe = ::open((dir_ + "/FORMAT").c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC);
    if (probe < 0 && errno == EINVAL) {
        direct_ = false;
        log::warn("no O_DIRECT dir={}: buffered writes with fdatasync", dir_);
    }
    if (probe >= 0) ::close(probe);
    TRY(index_, Index::open(dir_, options_.new_disk ? Index::For::kNewDisk : Index::For::kServing, options_.open_index_files));
    if (lostRows()) noteDamage("its index has lost rows: " + index_->damage());
    TRY_OK(load());
    struct statvfs space{};
    if (::statvfs(dir_.c_str(), &space) == 0) fileSystemFree_ = static_cast<u64>(space.f_bavail) * space.f_frsize;
    return Ok{};
}

void Store::begin() {
    started_ = true;
    tasks_.spawn(maintain());
    tasks_.spawn(fill());
    tasks_.spawn(returnSpareSpace());
    tasks_.spawn(compactSmallBlocks());
}

Result<> Store::load() {
    std::map<u32, bool> has_file; // by segment
    Index::Loader loader;
    loader.segment = [&](u32 segment, const SegmentRow& row) -> Result<> {
        const auto size_class = classWith(row.slot_data);
        if (!size_class || segment == 0) return Error(Code::Corrupt, "index: a segment of an unknown class");
        TRY(const auto occupied, loadSegment(segment));
        has_file[segment] = occupied.has_value();
        lastSegment_ = std::max(lastSegment_, segment);
        slots_.addSegment(segment, *size_class, occupied.value_or(0));
        return Ok{};
    };
    loader.block = [&](const BlockId& id, const BlockRow& row) -> Result<> {
        const Place place{row.segment, row.slot};
        if (row.length == 0 || row.length % kPage != 0 || row.length > kMaxBlock)
            return Error(Code::Corrupt, "index: a block of an impossible length");
        if (row.segment == 0) {
            smallBytes_ += smallBytesOf(row.length);
        } else if (!slots_.take(place, storedBytes(row.length)) && !(lostRows() && slots_.exists(place))) {
            // With lost rows two blocks may claim one slot: their sums tell whose bytes are in it.
            if (lostRows()) return Ok{};
            return Error(Code::Corrupt, "index: two blocks in one slot, or a block in none");
        } else if (classData(slots_.classOfSegment(row.segment)) < row.length) {
            if (lostRows()) return Ok{};
            return Error(Code::Corrupt, "index: a block is longer than its slot");
        }
        if (row.segment != 0) slots_.setBacked(place, storedBytes(row.length));
        const bool bad = row.bad || (row.segment != 0 && !has_file.at(row.segment));
        blocks_[id] = Entry{place, row.length, row.sum, bad};
        usedBytes_ += row.length;
        if (bad) bad_.insert(id);
        return Ok{};
    };
    loader.unsettled = [&](const BlockId& id, u8 steps) -> Result<> {
        if (unsettled_.emplace(id, Asked{ring_.now(), false, steps, {}}).second) askQueue_.push_back(id);
        return Ok{};
    };
    TRY_OK(index_->load(loader));
    erasedSmallBytes_ = std::max(index_->smallFileBytes(), smallBytes_) - smallBytes_;
    return removeUnusedSegment(has_file);
}

// A file without a row was being made or given back when the process ended. One is removed. More of them are left alone: a file
// system that forgot what was removed may have brought them back, but the index may also be an older copy that does not know
// them.
Result<> Store::removeUnusedSegment(const std::map<u32, bool>& known) {
    std::vector<std::filesystem::path> unused;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(dir_ + "/segments", error)) {
        const u32 n = static_cast<u32>(std::strtoul(entry.path().filename().c_str(), nullptr, 10));
        if (!known.contains(n)) unused.push_back(entry.path());
        lastSegment_ = std::max(lastSegment_, n);
    }
    if (error) return Error(fromErrno(error.value()), fmt::format("{}/segments cannot be read: {}", dir_, error.message()));
    if (unused.empty() || !damage_.empty()) return Ok{};
    if (unused.size() == 1) {
        (void)durable::remove(unused[0]); // else the next start does it
        return Ok{};
    }
    std::sort(unused.begin(), unused.end());
    std::string names;
    for (const auto& path : unused) names += " " + path.filename().string();
    notice_ = fmt::format(
        "The disk {} has {} files in {}/segments that its index does not know. Remove them to free space ({}), unless the index "
        "was replaced by an older copy.",
        dir_, unused.size(), dir_, names.substr(1, 200));
    log::warn("unknown segment files dir={} files=\"{}\"", dir_, names.substr(1));
    return Ok{};
}

// Without the file its blocks are bad, until a start finds it again.
Result<std::optional<u64>> Store::loadSegment(u32 segment) {
    const auto file = examineSegment(segment);
    if (!file) {
        if (file.code() != Code::NotFound && file.code() != Code::Io) return file.error();
        noteDamage(file.error().detail);
        return std::optional<u64>();
    }
    if (static_cast<u64>(file->st_size) >= options_.segment) return std::optional(static_cast<u64>(file->st_blocks) * S_BLKSIZE);
    noteDamage(fmt::format("{} has become shorter", segmentPath(segment)));
    return std::optional<u64>(0);
}

void Store::noteDamage(const std::string& what) {
    log::error("damaged dir={} what=\"{}\"", dir_, what);
    readOnly_ = true;
    if (damage_.empty())
        damage_ = fmt::format(
            "The disk {} is damaged: {}. Undamaged blocks can be read, but it takes no new ones; nothing was removed. Restore "
            "its folder from a backup, or replace the disk.",
            dir_, what);
}

Task<> Store::stop() {
    stopping_.set();
    fillWanted_.set();
    if (index_) index_->cancelCompaction();
    std::vector<WritingPtr> all;
    for (auto& [id, w] : open_) all.push_back(w);
    for (auto& w : all)
        if (!w->finishing) leave(w);
    co_await tasks_.all();
    co_return Ok{};
}

Task<> Store::close() {
    auto closed = io_.close([this] { index_->close(); });
    co_return co_await std::move(closed);
}

bool Store::stalls(Access access) const {
    // A write may have to wait for a read, for example of its file's inode.
    return !options_.only_disk && std::max(io_.waitedNs(access), io_.waitedNs(Access::kRead)) >= options_.stall_ns;
}

// Once a second: how full the file system is, and open blocks that nothing was heard of.
Task<> Store::maintain() {
    constexpr u64 kSlept = 30 * kSecond; // between two turns: the machine slept, and the disk had no chance to answer
    Monotonic last = ring_.now();
    while (!stopping_.isSet()) {
        auto rest = stopping_.wait(ring_, kSecond);
        (void)co_await rest;
        if (stopping_.isSet()) break;
        const Monotonic now = ring_.now();
        const bool slept = now.value - std::exchange(last, now).value > kSlept;
        if (answered_ == Monotonic{} || (slept && present_)) answered_ = now;
        if (!std::exchange(looking_, true)) tasks_.spawn(lookAtDisk()); // on a disk that hangs it never returns
        io_.tick();
        if (onStall_ && stalls(Access::kWrite)) onStall_();
        const u64 waited = std::max(io_.waitedNs(Access::kRead), io_.waitedNs(Access::kWrite));
        const bool answers = now.value < answered_.value + options_.silent_ns && waited < options_.silent_ns;
        if ((mounted_ && answers) != present_) {
            present_ = mounted_ && answers;
            if (present_) log::info("disk is back dir={}", dir_);
            else if (mounted_) log::error("disk does not respond dir={}", dir_);
            else log::error("disk is missing, is it mounted? dir={}", dir_);
        }
        std::vector<WritingPtr> silent;
        for (auto& [id, w] : open_)
            if (!w->finishing && w->ready && w->heard.value + options_.expire_ns < now.value) silent.push_back(w);
        for (auto& w : silent) leave(w);
    }
    co_return Ok{};
}

namespace {
// From the disk itself: the file system may only remember what was there.
bool canRead(const std::string& path) {
    int fd = ::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC);
    if (fd < 0 && errno == EINVAL) fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC); // a file system in memory
    if (fd < 0) return false;
    alignas(kPage) char page[kPage];
    const bool read = ::pread(fd, page, sizeof page, 0) >= 0;
    ::close(fd);
    return read;
}
} // namespace

Task<> Store::lookAtDisk() {
    struct statvfs space{};
    bool mounted = false, reads = false;
    auto job = io_.run(Access::kRead, [&] {
        mounted = ::statvfs(dir_.c_str(), &space) == 0 && ::access((dir_ + "/FORMAT").c_str(), F_OK) == 0;
        reads = mounted && canRead(dir_ + "/FORMAT");
        return Ok{};
    });
    (void)co_await std::move(job);
    if (mounted) fileSystemFree_ = static_cast<u64>(space.f_bavail) * space.f_frsize;
    mounted_ = mounted;
    if (reads) answered_ = ring_.now();
    looking_ = false;
    co_return Ok{};
}

void Store::noteTrouble(const char* what, const Error& error) {
    errors_++;
    static log::OncePerSecond often;
    if (often.allow()) log::error("{} dir={} error=\"{}\"{}", what, dir_, error.message(), often.skipped());
    const Monotonic now = ring_.now();
    recentErrors_.push_back(now);
    while (recentErrors_.front().value + kMinute < now.value) recentErrors_.pop_front();
    if (recentErrors_.size() >= kErrorsPerMinute) becomeReadOnly("too many I/O errors");
}

void Store::becomeReadOnly(const std::string& why) {
    if (readOnly_) return;
    readOnly_ = true;
    log::error("read-only until a restart, check the disk dir={} why=\"{}\"", dir_, why);
}

Task<Result<>> Store::commit(std::vector<IndexChange> changes) {
    if (lostRows()) co_return Error(Code::ReadOnly, dir_ + " has lost rows of its index, so nothing on it is changed");
    Commit mine;
    mine.changes = std::move(changes);
    commits_.push_back(&mine);
    if (!committing_) {
        committing_ = true;
        tasks_.spawn(commitLoop());
    }
    auto done = mine.done.wait();
    (void)co_await done;
    co_return mine.result;
}

// In the order of asking, as many as there are in one batch with one sync.
Task<> Store::commitLoop() {
    while (!commits_.empty()) {
        std::vector<Commit*> group;
        std::vector<IndexChange> changes;
        while (!commits_.empty() && group.size() < kCommitsTogether) {
            Commit* c = commits_.front();
            commits_.pop_front();
            group.push_back(c);
            std::move(c->changes.begin(), c->changes.end(), std::back_inserter(changes));
        }
        auto job = io_.run(Access::kWrite, [&] { return index_->commit(changes); });
        const Result<> result = co_await std::move(job);
        if (!result && !io_.closed()) {
            noteTrouble("index failed", result.error());
            becomeReadOnly("the index cannot be written");
        }
        for (Commit* c : group) {
            c->result = result;
            c->done.set();
        }
    }
    committing_ = false;
    co_return Ok{};
}

const Store::Entry* Store::find(const BlockId& id) const {
    const auto it = blocks_.find(id);
    return it == blocks_.end() ? nullptr : &it->second;
}

void Store::fillInfo(DiskInfo& info) const {
    info.path = dir_;
    info.capacity = options_.capacity;
    info.used = usedBytes_;
    info.free = freeBytes();
    info.blocks = blocks_.size();
    info.bad = bad_.size();
    info.unsettled = unsettled_.size();
    info.open = open_.size();
    info.written_bytes = writtenBytes_;
    info.read_bytes = readBytes_;
    info.erased_blocks = erased_;
    info.errors = errors_;
    info.read_only = readOnly_;
}

} // namespace skua::blocks
