// The space of a disk: how much is free, and how segment files get space from the file system and return it (slots.h).
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include "blocks/store/store.h"
#include "core/base/descriptors.h"
#include "core/base/durable.h"
#include "core/base/log.h"

namespace skua::blocks {
namespace {

constexpr u64 kLeastFileSystemFree = 32u << 20; // below it the index could not be written
constexpr u64 kAheadShare = 32;                 // at most 1/32 of the capacity is prepared ahead
constexpr u64 kSpareShare = 16;                 // an idle disk keeps spare space up to 1/16 of what its blocks use
constexpr u64 kErasedShare = 24;                // small blocks are compacted when the erased ones exceed 1/24 of the others
constexpr u64 kIdleCheckNs = 20 * kMillisecond;

u64 minusOrZero(u64 a, u64 b) { return a - std::min(a, b); }

Error fileError(const std::string& path, int error) {
    if (error == EMFILE || error == ENFILE) noteNoDescriptor();
    return {fromErrno(error), fmt::format("{}: {}", path, std::strerror(error))};
}

// The following functions block.
u64 occupiedBy(int fd) {
    struct stat file{};
    return ::fstat(fd, &file) == 0 ? static_cast<u64>(file.st_blocks) * S_BLKSIZE : 0;
}

u64 availableIn(const std::string& dir) {
    struct statvfs space{};
    return ::statvfs(dir.c_str(), &space) == 0 ? static_cast<u64>(space.f_bavail) * space.f_frsize : 0;
}

// Returns errno, or 0.
int changeAllocation(int fd, int mode, Slots::Range range) {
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

u64 Store::reserve() const { return std::clamp<u64>(options_.capacity / 50, 16u << 20, 2ull << 30); }

// A compaction writes all small blocks anew before it frees anything.
u64 Store::fileSystemReserve() const { return std::max(reserve(), kLeastFileSystemFree) + smallBytes_; }

// How much the files could grow after `spare` bytes have been returned to the file system.
u64 Store::roomWith(u64 spare) const {
    const u64 occupied = slots_.occupiedBytes() + smallBytes_ + erasedSmallBytes_;
    return std::min(minusOrZero(options_.capacity + spare, occupied + reserve()),
                    minusOrZero(fileSystemFree_ + spare, fileSystemReserve()));
}

u64 Store::freeBytes() const {
    u64 ready = 0; // without holes, the space of free slots serves only their own class
    for (u32 c = 0; !punches_ && fileSystemFree_ >= kLeastFileSystemFree && c < kClasses; c++) ready += slots_.readyBytes(c);
    return std::max(roomWith(slots_.spareBytes()), roomWith(0) + ready);
}

u64 Store::aheadBytes() const { return std::min(options_.ahead, options_.capacity / kAheadShare); }

u64 Store::mostSpare() const {
    if (fileSystemFree_ < fileSystemReserve()) return 0; // the index needs it
    return std::max(aheadBytes(), usedBytes_ / kSpareShare);
}

// A small block goes into a slot if the index could not be compacted with it.
bool Store::fitsIntoIndex(u32 length) const {
    return length <= kSmallBlock && roomWith(0) >= smallBytesOf(length) &&
           fileSystemFree_ > smallBytesOf(length) + fileSystemReserve();
}

bool Store::busyNow() const {
    // A writer pauses while it waits for syncs, also on other disks. Zeros written then would slow it down.
    return !open_.empty() || readsNow_ > 0 || ring_.now().value < lastUse_.value + options_.quiet_ns;
}

// --- taking space ----------------------------------------------------------------------------------------

std::optional<Place> Store::takeReadySlot(u32 length) {
    if (fileSystemFree_ < kLeastFileSystemFree) return std::nullopt;
    const auto place = slots_.findFree(classOf(length), true);
    if (!place || slots_.backedBytes(*place) < storedBytes(length)) return std::nullopt;
    CHECK(slots_.take(*place, storedBytes(length)));
    return place;
}

Task<Result<Place>> Store::takeSlot(u32 length) {
    lastUse_ = ring_.now();
    demand_[classOf(length)] += length;
    fillWanted_.set();
    if (const auto place = takeReadySlot(length)) co_return *place;
    co_await making_.acquire();
    auto place = co_await allocateSlot(length, true);
    making_.release();
    co_return place;
}

// Takes a slot and gets disk space for it, from other slots if necessary. The caller holds making_.
Task<Result<Place>> Store::allocateSlot(u32 length, bool for_block) {
    const u32 size_class = classOf(length), bytes = storedBytes(length);
    while (roomWith(0) < bytes) {
        const auto segment = slots_.segmentWithMostSpare();
        if (!segment || freeBytes() < bytes) co_return Error(Code::NoSpace, fmt::format("{} is full", dir_));
        CO_TRY_OK(co_await trim(*segment));
    }
    for (;;) {
        auto place = slots_.findFree(size_class, for_block);
        if (!place) place = slots_.findFree(size_class, false);
        // Releases up to format 4 count whole segments, so with too many of them a disk would seem full after a downgrade.
        if (!place && slots_.apparentBytes() > options_.capacity / 2) {
            if (!for_block) co_return Error(Code::NoSpace, "no segment is made ahead of need");
            place = slots_.findLarger(size_class);
        }
        if (!place) {
            CO_TRY_OK(co_await makeSegment(size_class));
            continue;
        }
        CHECK(slots_.take(*place, bytes));
        const u32 more_slots = for_block ? slotsToAllocateBehind(*place) : 0;
        CO_TRY_OK(co_await backSlot(*place, bytes, more_slots));
        co_return *place;
    }
}

// fallocate() waits for all writes to the file, so a class that is in demand gets several slots at once.
u32 Store::slotsToAllocateBehind(Place place) const {
    const u32 size_class = slots_.classOfSegment(place.segment);
    const u64 bytes = std::min(
        {demand_[size_class], aheadBytes(), roomWith(0) / 4, minusOrZero(mostSpare() + aheadBytes(), slots_.spareBytes())});
    return slots_.freshBehind(place, bytes / slotBytes(size_class));
}

// Reserves disk space for a slot that was just taken and for `more_slots` behind it. A failure releases the slot.
Task<Result<>> Store::backSlot(Place place, u32 bytes, u32 more_slots) {
    if (more_slots > 0) bytes = slotBytes(slots_.classOfSegment(place.segment));
    const auto file = co_await fileToChange(place.segment);
    if (!file) {
        slots_.release(place);
        co_return file.error();
    }
    const int fd = (*file)->fd;
    const Slots::Range range{slots_.offsetOf(place), u64{bytes} * (1 + more_slots)};
    const u64 needed = range.length + kLeastFileSystemFree / 2;
    int error = ECANCELED; // it stays so if the disk is closed
    u64 occupied = 0, available = 0;
    auto job = io_.run(Access::kWrite, [&] {
        // Others may have filled the file system since the last look, and the index must keep some room.
        error = availableIn(dir_) < needed ? ENOSPC : changeAllocation(fd, 0, range);
        occupied = occupiedBy(fd);
        available = availableIn(dir_);
        return Ok{};
    });
    (void)co_await std::move(job);
    // A file system that cannot reserve space reports a full disk when the block is written.
    const bool usable = error == 0 || error == EOPNOTSUPP;
    for (u32 i = 0; usable && i <= more_slots; i++) slots_.setBacked({place.segment, place.slot + i}, bytes);
    if (!usable) slots_.release(place);
    slots_.setOccupied(place.segment, occupied);
    fileSystemFree_ = available;
    if (usable) co_return Ok{};
    const Error failure = fileError(segmentPath(place.segment), error);
    if (error != ENOSPC && error != EDQUOT) noteTrouble("allocation failed", failure);
    co_return failure;
}

// The file is durable before its row is, and its row before any row of a block in it.
Task<Result<>> Store::makeSegment(u32 size_class) {
    if (readOnly_) co_return Error(Code::ReadOnly, fmt::format("{} takes no new blocks", dir_));
    const u32 segment = ++lastSegment_;
    u64 occupied = 0;
    auto job = io_.run(Access::kWrite, [&]() -> Result<> {
        TRY(occupied, makeSparseFile(dir_ + "/segments", segmentPath(segment), options_.segment));
        return Ok{};
    });
    CO_TRY_OK(co_await std::move(job));
    slots_.addSegment(segment, size_class, occupied);
    std::vector<IndexChange> changes;
    changes.push_back({segmentKey(segment), wire::encode(SegmentRow{classData(size_class), false}), false});
    co_return co_await commit(std::move(changes));
}

// --- returning space -------------------------------------------------------------------------------------

// The holes need no sync: a slot is free only after its erasure is durable. The caller holds making_.
Task<Result<>> Store::trim(u32 segment) {
    // After a failure of the index, a slot that seems free may hold a block.
    if (readOnly_) co_return Error(Code::ReadOnly, fmt::format("{} takes no new blocks", dir_));
    if (slots_.isEmpty(segment)) co_return co_await removeSegment(segment);
    CO_TRY(const FilePtr file, co_await fileToChange(segment));
    if (readOnly_) co_return Error(Code::ReadOnly, fmt::format("{} takes no new blocks", dir_));
    const int fd = file->fd;
    const std::vector<Slots::Range> unused = slots_.beginTrim(segment);
    int error = 0;
    u64 occupied = 0, available = 0;
    auto job = io_.run(Access::kWrite, [&] {
        for (const Slots::Range& range : unused)
            if (error == 0) error = changeAllocation(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, range);
        occupied = occupiedBy(fd);
        available = availableIn(dir_);
        return Ok{};
    });
    (void)co_await std::move(job);
    if (error == EOPNOTSUPP) punches_ = false;
    slots_.endTrim(segment, error != EOPNOTSUPP, occupied);
    fileSystemFree_ = available;
    static log::OncePerSecond often;
    if (error != 0 && often.allow())
        log::warn("cannot punch holes file={} error=\"{}\"{}", segmentPath(segment), std::strerror(error), often.skipped());
    co_return Ok{};
}

Task<Result<>> Store::removeSegment(u32 segment) {
    slots_.dropSegment(segment);
    std::vector<IndexChange> changes;
    changes.push_back({segmentKey(segment), std::nullopt, false});
    CO_TRY_OK(co_await commit(std::move(changes)));
    const int fd = takeDescriptor(segment); // nothing is under way on it, because all its slots are free
    u64 available = 0;
    auto job = io_.run(Access::kWrite, [&] {
        if (fd >= 0) ::close(fd);
        Result<> removed = durable::remove(segmentPath(segment)); // so a crash leaves at most one file without a row
        available = availableIn(dir_);
        return removed;
    });
    const auto gone = co_await std::move(job);
    fileSystemFree_ = available;
    if (!gone) log::warn("segment not removed dir={} error=\"{}\"", dir_, gone.error().message());
    co_return Ok{};
}

// Other disks and programs may share the file system, so a disk does not keep much more than it uses.
Task<> Store::returnSpareSpace() {
    // With an outdated index, used slots look free. Ten minutes let an administrator notice that; new blocks end the wait.
    const u64 used_at_first = usedBytes_, patient_until = ring_.now().value + 10 * kMinute;
    for (bool trimmed = false;;) {
        auto rest = stopping_.wait(ring_, trimmed && !busyNow() ? kIdleCheckNs : kSecond);
        (void)co_await rest;
        if (stopping_.isSet()) co_return Ok{};
        trimmed = false;
        // With a notice, the index may be an older copy that does not know all blocks.
        if (!notice_.empty() || slots_.spareBytes() <= mostSpare()) continue;
        if (writtenBytes_ == 0 && used_at_first > 0 && ring_.now().value < patient_until && mostSpare() > 0) continue;
        co_await making_.acquire();
        if (const auto segment = slots_.segmentWithMostSpare()) {
            const auto done = co_await trim(*segment);
            trimmed = done.has_value();
        }
        making_.release();
    }
}

// RocksDB would drop erased blocks only when new writes cause a compaction.
Task<> Store::compactSmallBlocks() {
    constexpr u64 kPauseTimes = 10; // compactions take at most a tenth of the disk's time
    for (u64 took = 0;;) {
        auto rest = stopping_.wait(ring_, std::max(options_.compact_ns, kPauseTimes * std::exchange(took, 0)));
        (void)co_await rest;
        if (stopping_.isSet()) co_return Ok{};
        const u64 erased = erasedSmallBytes_, began = ring_.now().value;
        if (readOnly_ || erased <= smallBytes_ / kErasedShare || fileSystemFree_ < smallBytes_ + kLeastFileSystemFree / 2)
            continue;
        auto job = io_.run(Access::kLong, [&] { return index_->compactSmall(); });
        const auto done = co_await std::move(job);
        took = ring_.now().value - began;
        if (done) erasedSmallBytes_ -= erased;
        else if (!stopping_.isSet()) log::warn("small blocks not compacted dir={} error=\"{}\"", dir_, done.error().message());
    }
}

// --- zeros, ahead of need --------------------------------------------------------------------------------

// Overwriting is twice as fast as writing fresh space. So an idle disk prepares as many slots as its last writers took.
Task<> Store::fill() {
    while (!stopping_.isSet()) {
        auto wanted = fillWanted_.wait();
        (void)co_await wanted;
        co_await waitUntilIdle();
        fillWanted_.reset();
        for (u32 c = 0; c < kClasses; c++) {
            (void)co_await fillClass(c); // a failure only costs speed
            demand_[c] = 0;
        }
    }
    co_return Ok{};
}

Task<> Store::waitUntilIdle() {
    while (busyNow() && !stopping_.isSet()) {
        auto rest = stopping_.wait(ring_, kIdleCheckNs);
        (void)co_await rest;
    }
    co_return Ok{};
}

Task<Result<>> Store::fillClass(u32 size_class) {
    while (!stopping_.isSet() && !readOnly_ && slots_.readyBytes(size_class) < demand_[size_class] &&
           slots_.spareBytes() + slotBytes(size_class) <= aheadBytes() && roomWith(0) > 2 * aheadBytes()) {
        if (busyNow()) {
            co_await waitUntilIdle();
            continue;
        }
        co_await making_.acquire();
        const auto place = co_await allocateSlot(classData(size_class), false);
        making_.release();
        CO_TRY_OK(place);
        const auto done = co_await fillSlot(*place);
        slots_.release(*place);
        CO_TRY_OK(done);
    }
    co_return Ok{};
}

Task<Result<>> Store::fillSlot(Place place) {
    static const Buffer zeros = [] {
        Buffer b = BufferPool(kMaxPiece, 1).take();
        std::memset(b.data(), 0, b.size());
        return b;
    }();
    CO_TRY(const FilePtr file, co_await fileToChange(place.segment));
    const u64 begin = slots_.offsetOf(place), end = begin + slotBytes(slots_.classOfSegment(place.segment));
    for (u64 at = begin; at < end;) {
        const u64 size = std::min<u64>(end - at, zeros.size());
        CO_TRY(const int n, co_await io_.write(file->fd, zeros.data(), size, at));
        if (n <= 0) co_return Error(Code::NoSpace, "a short write");
        at += static_cast<u64>(n);
    }
    co_return Ok{};
}

} // namespace skua::blocks
