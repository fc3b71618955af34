#include "blocks/store/space.h"

#include <fcntl.h>
#include "core/base/log.h"

namespace skua::blocks {

namespace {

constexpr u64 kAheadShare = 32;  // at most 1/32 of the capacity is reserved ahead
constexpr u64 kSpareShare = 16;  // an idle disk keeps spare space up to 1/16 of what its blocks use
constexpr u64 kErasedShare = 24; // small blocks are compacted when the erased ones exceed 1/24 of the others
constexpr u64 kIdleCheckNs = 20 * kMillisecond;

u64 minusOrZero(u64 a, u64 b) { return a - std::min(a, b); }

} // namespace

Result<bool> Space::loadSegment(u32 segment, const SegmentRow& row) {
    const auto size_class = classWith(row.slot_data);
    if (!size_class || segment == 0) return Error(Code::Corrupt, "index: a segment of an unknown class");
    TRY(const auto occupied, files_.load(segment));
    slots_.addSegment(segment, *size_class, occupied.value_or(0));
    return occupied.has_value();
}

Result<bool> Space::loadBlock(const BlockRow& row) {
    if (row.segment == 0) return true;
    const Place place = placeOf(row);
    // With lost rows two blocks may claim one slot: their sums tell whose bytes are in it.
    const bool placed = slots_.take(place, storedBytes(row.length)) || (index_.lostRows() && slots_.exists(place));
    if (!placed || classData(slots_.classOfSegment(row.segment)) < row.length) {
        if (index_.lostRows()) return false;
        return Error(Code::Corrupt,
                     placed ? "index: a block is longer than its slot" : "index: two blocks in one slot, or a block in none");
    }
    slots_.setBacked(place, storedBytes(row.length));
    return true;
}

void Space::finishLoading() { erasedSmallBytes_ = minusOrZero(index_.blocking()->smallFileBytes(), catalog_.smallBytes()); }

void Space::begin() {
    tasks_.spawn(returnSpareSpace());
    tasks_.spawn(compactSmallBlocks());
}

// --- how much is free ------------------------------------------------------------------------------------

u64 Space::reserve() const { return std::clamp<u64>(options_.capacity / 50, 16u << 20, 2ull << 30); }

// A compaction writes all small blocks anew before it frees anything.
u64 Space::fileSystemReserve() const { return std::max(reserve(), kLeastFileSystemFree) + catalog_.smallBytes(); }

// How much the files could grow after `spare` bytes have been returned to the file system.
u64 Space::roomWith(u64 spare) const {
    const u64 occupied = slots_.occupiedBytes() + catalog_.smallBytes() + erasedSmallBytes_;
    return std::min(minusOrZero(options_.capacity + spare, occupied + reserve()),
                    minusOrZero(health_.fileSystemFree() + spare, fileSystemReserve()));
}

u64 Space::freeBytes() const {
    u64 ready = 0; // without holes, the space of free slots serves only their own class
    for (u32 c = 0; !punches_ && health_.fileSystemFree() >= kLeastFileSystemFree && c < kClasses; c++)
        ready += slots_.readyBytes(c);
    return std::max(roomWith(slots_.spareBytes()), roomWith(0) + ready);
}

u64 Space::aheadBytes() const { return std::min(options_.ahead, options_.capacity / kAheadShare); }

u64 Space::mostSpare() const {
    if (health_.fileSystemFree() < fileSystemReserve()) return 0; // the index needs it
    return std::max(aheadBytes(), catalog_.usedBytes() / kSpareShare);
}

// A small block goes into a slot if the index could not be compacted with it.
bool Space::fitsIntoIndex(u32 length) const {
    return length <= kSmallBlock && roomWith(0) >= smallBytesOf(length) &&
           health_.fileSystemFree() > smallBytesOf(length) + fileSystemReserve();
}

bool Space::busyNow() const {
    // A writer pauses while it waits for syncs, also on other disks.
    return traffic_.users > 0 || ring_.now().value < traffic_.last_use.value + options_.quiet_ns;
}

// --- taking space ----------------------------------------------------------------------------------------

std::optional<Place> Space::takeReadySlot(u32 length) {
    if (health_.fileSystemFree() < kLeastFileSystemFree) return std::nullopt;
    const auto place = slots_.findFree(classOf(length), true);
    if (!place || slots_.backedBytes(*place) < storedBytes(length)) return std::nullopt;
    CHECK(slots_.take(*place, storedBytes(length)));
    return place;
}

Task<Result<Place>> Space::takeSlot(u32 length) {
    traffic_.last_use = ring_.now();
    demand_[classOf(length)] += length;
    if (const auto place = takeReadySlot(length)) co_return *place;
    co_await making_.acquire();
    auto place = co_await allocateSlot(length);
    making_.release();
    co_return place;
}

// Takes a slot and gets disk space for it, from other slots if necessary. The caller holds making_.
Task<Result<Place>> Space::allocateSlot(u32 length) {
    const u32 size_class = classOf(length), bytes = storedBytes(length);
    while (roomWith(0) < bytes) {
        const auto segment = slots_.segmentWithMostSpare();
        if (!segment || freeBytes() < bytes) co_return Error(Code::NoSpace, fmt::format("{} is full", dir_));
        CO_TRY_OK(co_await trim(*segment));
    }
    for (;;) {
        auto place = slots_.findFree(size_class, true);
        if (!place) place = slots_.findFree(size_class, false);
        // Releases up to format 4 count whole segments, so with too many of them a disk would seem full after a downgrade.
        if (!place && slots_.apparentBytes() > options_.capacity / 2) place = slots_.findLarger(size_class);
        if (!place) {
            CO_TRY_OK(co_await makeSegment(size_class));
            continue;
        }
        CHECK(slots_.take(*place, bytes));
        const u32 more_slots = slotsToAllocateBehind(*place);
        CO_TRY_OK(co_await backSlot(*place, bytes, more_slots));
        co_return *place;
    }
}

// fallocate() waits for all writes to the file, so a class that is in demand gets several slots at once.
u32 Space::slotsToAllocateBehind(Place place) const {
    const u32 size_class = slots_.classOfSegment(place.segment);
    const u64 bytes = std::min(
        {demand_[size_class], aheadBytes(), roomWith(0) / 4, minusOrZero(mostSpare() + aheadBytes(), slots_.spareBytes())});
    return slots_.freshBehind(place, bytes / slotBytes(size_class));
}

// Reserves disk space for a slot that was just taken and for `more_slots` behind it. A failure releases the slot.
Task<Result<>> Space::backSlot(Place place, u32 bytes, u32 more_slots) {
    if (more_slots > 0) bytes = slotBytes(slots_.classOfSegment(place.segment));
    const auto file = co_await files_.openToChange(place.segment);
    if (!file) {
        slots_.release(place);
        co_return file.error();
    }
    const std::vector<Slots::Range> ranges{{slots_.offsetOf(place), u64{bytes} * (1 + more_slots)}};
    // Others may have filled the file system since the last look, and the index must keep some room.
    const u64 needed = ranges[0].length + kLeastFileSystemFree / 2;
    const auto changed = co_await files_.changeAllocation(**file, 0, ranges, needed);
    const auto [error, occupied] = changed;
    // A file system that cannot reserve space reports a full disk when the block is written.
    const bool usable = error == 0 || error == EOPNOTSUPP;
    for (u32 i = 0; usable && i <= more_slots; i++) slots_.setBacked({place.segment, place.slot + i}, bytes);
    if (!usable) slots_.release(place);
    slots_.setOccupied(place.segment, occupied);
    if (usable) co_return Ok{};
    const Error failure = fileError(files_.path(place.segment), error);
    if (error != ENOSPC && error != EDQUOT) health_.noteTrouble("allocation failed", failure);
    co_return failure;
}

// The file is durable before its row is, and its row before any row of a block in it.
Task<Result<>> Space::makeSegment(u32 size_class) {
    if (health_.readOnly()) co_return readOnly();
    CO_TRY(const auto made, co_await files_.make());
    const auto [segment, occupied] = made;
    slots_.addSegment(segment, size_class, occupied);
    std::vector<IndexChange> changes{{segmentKey(segment), wire::encode(SegmentRow{classData(size_class), false})}};
    co_return co_await index_.commit(std::move(changes));
}

// --- returning space -------------------------------------------------------------------------------------

void Space::release(const BlockRow& row) {
    if (row.segment == 0) erasedSmallBytes_ += smallBytesOf(row.length);
    else if (pins_.contains(placeOf(row))) dying_.insert(placeOf(row));
    else slots_.release(placeOf(row));
}

void Space::unpin(Place place) {
    const auto it = pins_.find(place);
    CHECK(it != pins_.end());
    if (--it->second > 0) return;
    pins_.erase(it);
    if (dying_.erase(place)) slots_.release(place);
}

// The holes need no sync: a slot is free only after its erasure is durable. The caller holds making_.
Task<Result<>> Space::trim(u32 segment) {
    // After a failure of the index, a slot that seems free may hold a block.
    if (health_.readOnly()) co_return readOnly();
    if (slots_.isEmpty(segment)) { // its row goes before its file
        slots_.dropSegment(segment);
        index_.forgetSegment(segment);
        std::vector<IndexChange> changes{{segmentKey(segment), std::nullopt}};
        CO_TRY_OK(co_await index_.commit(std::move(changes)));
        co_return co_await files_.remove(segment);
    }
    CO_TRY(const SegmentFilePtr file, co_await files_.openToChange(segment));
    if (health_.readOnly()) co_return readOnly();
    const std::vector<Slots::Range> unused = slots_.beginTrim(segment);
    const auto changed = co_await files_.changeAllocation(*file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, unused, 0);
    const auto [error, occupied] = changed;
    if (error == EOPNOTSUPP) punches_ = false;
    slots_.endTrim(segment, error != EOPNOTSUPP, occupied);
    static log::OncePerSecond often;
    if (error != 0 && error != ECANCELED && often.allow()) // ECANCELED: the disk is being closed
        log::warn("cannot punch holes file={} error=\"{}\"{}", files_.path(segment), std::strerror(error), often.skipped());
    co_return Ok{};
}

// Other disks and programs may share the file system, so a disk does not keep much more than it uses.
Task<> Space::returnSpareSpace() {
    // With an outdated index, used slots look free. Ten minutes let an administrator notice that; new blocks end the wait.
    const u64 used_at_first = catalog_.usedBytes(), patient_until = ring_.now().value + 10 * kMinute;
    for (bool trimmed = false;;) {
        const u64 pause = trimmed && !busyNow() ? kIdleCheckNs : kSecond;
        co_await rest(pause);
        if (stopping_.isSet()) co_return;
        trimmed = false;
        if (!busyNow()) demand_ = {};
        // With a notice, the index may be an older copy that does not know all blocks.
        if (!health_.notice().empty() || slots_.spareBytes() <= mostSpare()) continue;
        if (traffic_.written_bytes == 0 && used_at_first > 0 && ring_.now().value < patient_until && mostSpare() > 0) continue;
        co_await making_.acquire();
        if (const auto segment = slots_.segmentWithMostSpare()) {
            const auto done = co_await trim(*segment);
            trimmed = done.has_value();
        }
        making_.release();
    }
}

// RocksDB would drop erased blocks only when new writes cause a compaction.
Task<> Space::compactSmallBlocks() {
    constexpr u64 kPauseTimes = 10; // compactions take at most a tenth of the disk's time
    for (u64 took = 0;;) {
        const u64 pause = std::max(options_.compact_ns, kPauseTimes * std::exchange(took, 0));
        co_await rest(pause);
        if (stopping_.isSet()) co_return;
        const u64 erased = erasedSmallBytes_, began = ring_.now().value;
        if (health_.readOnly() || erased <= catalog_.smallBytes() / kErasedShare ||
            health_.fileSystemFree() < catalog_.smallBytes() + kLeastFileSystemFree / 2)
            continue;
        const auto unstaged = co_await index_.checkpoint();
        if (!unstaged) continue;
        auto job = io_.run(Access::kLong, [&] { return index_.blocking()->compactSmall(); });
        const auto done = co_await std::move(job);
        took = ring_.now().value - began;
        if (done) erasedSmallBytes_ -= erased;
        else if (!stopping_.isSet()) log::warn("small blocks not compacted dir={} error=\"{}\"", dir_, done.error().message());
    }
}

} // namespace skua::blocks
