#include "blocks/store/write/write_queue.h"

namespace skua::blocks {

namespace {
constexpr u64 kFlyingBytes = 3u << 20;        // reads, records and flushes wait behind so much
constexpr u64 kBacklogBytes = 8u << 20;       // keeps a disk busy until receipts have made the clients send more
constexpr u64 kMostUnsyncedBytes = 32u << 20; // a sync costs a hard disk about a quarter of the time for these
constexpr u64 kLongestSyncDelayNs = 2 * kSecond;
constexpr u64 kLongestGapNs = 200 * kMillisecond;                      // between two writes of a stream
constexpr u64 kMostGatheredBytes = 3u << 20, kGatherCost = 128u << 10; // so a record waits for at most 24 writes
} // namespace

SlotWritePtr WriteQueue::open(SegmentFilePtr file, u64 begin, u32 length) {
    auto slot = std::make_shared<SlotWrite>();
    slot->file = std::move(file);
    slot->begin = begin;
    slot->number = ++opened_;
    slot->unwritten = length;
    unwrittenBytes_ += length;
    return slot;
}

Task<> WriteQueue::add(SlotWritePtr slot, Part piece, std::optional<Part> sums) {
    slot->under_way += sums ? 2 : 1;
    traffic_.waiting++;
    co_await permits_.acquire();
    traffic_.waiting--;
    slot->permits++;
    put(slot, std::move(piece));
    slot->complete |= sums.has_value();
    if (sums) put(slot, std::move(*sums));
    dispatch();
}

void WriteQueue::addSums(const SlotWritePtr& slot, Part sums) {
    slot->under_way++;
    countWritten(*slot, slot->unwritten);
    slot->complete = true;
    put(slot, std::move(sums));
    dispatch();
}

void WriteQueue::drop(const SlotWritePtr& slot) {
    slot->dropped = slot->complete = true;
    countWritten(*slot, slot->unwritten);
    order_.complete(slot->number);
    dispatch();
}

void WriteQueue::put(const SlotWritePtr& slot, Part part) {
    slots_.emplace(slot->number, slot);
    order_.add(slot->number, part.offset, std::move(part.bytes));
    if (slot->complete) order_.complete(slot->number);
}

void WriteQueue::countWritten(SlotWrite& slot, u32 bytes) {
    const u32 some = std::min(bytes, slot.unwritten);
    slot.unwritten -= some;
    unwrittenBytes_ -= some;
}

void WriteQueue::dispatch() {
    using Disk = WriteOrder::Disk;
    while (flyingBytes_ < kFlyingBytes) {
        const bool crowded = permits_.free() <= options_.max_writes / 4;
        auto run = order_.next(flyingBytes_ > 0 ? Disk::kBusy : crowded ? Disk::kCrowded : Disk::kIdle);
        if (!run) break;
        flyingBytes_ += run->bytes;
        SlotWritePtr slot = slots_.at(run->block);
        tasks_.spawn(write(std::move(slot), std::move(*run)));
    }
}

Task<> WriteQueue::write(SlotWritePtr slot, WriteOrder::Run run) {
    const u32 pieces = static_cast<u32>(run.pieces.size());
    const Monotonic began = traffic_.last_use = ring_.now();
    if (slot->dropped) {
        co_await sleepFor(ring_, 0); // dispatch() is not called from within itself
    } else {
        const auto done = co_await files_.write(*slot->file, std::move(run.pieces), slot->begin + run.offset);
        if (!done) slot->trouble = done.error();
        if (!done && done.code() != Code::NoSpace) health_.noteTrouble("write failed", done.error());
        traffic_.written_bytes += run.bytes;
        // The wait for the next piece counts, too. Otherwise a disk behind a slow link would sync after each block.
        const bool follows = began.value < lastWrite_.value + kLongestGapNs;
        const Monotonic since = follows ? std::min(began, lastWrite_) : began;
        lastWrite_ = ring_.now();
        writeNs_ = (15 * writeNs_ + lastWrite_.value - since.value) / 16;
        countWritten(*slot, run.bytes);
        unsyncedBytes_ += run.bytes;
        gatheredBytes_ += run.bytes + kGatherCost;
    }
    traffic_.last_use = ring_.now();
    flyingBytes_ -= run.bytes;
    for (u32 i = 0; i < pieces && slot->permits > 0; i++, slot->permits--) permits_.release(); // the sums have none
    slot->under_way -= pieces;
    if (slot->under_way == 0) {
        slots_.erase(slot->number);
        slot->idle.pulse();
    }
    dispatch();
    if (!syncsWait()) syncNow_.pulse();
    if (!recordsWait()) {
        gatheredBytes_ = 0;
        recordNow_.pulse();
    }
}

Task<Result<>> WriteQueue::written(SlotWritePtr slot) {
    while (slot->under_way > 0) {
        auto idle = slot->idle.wait();
        (void)co_await idle;
    }
    if (slot->trouble.code != Code::Ok) co_return slot->trouble;
    co_return Ok{};
}

// A disk that gets no piece for longer than this has time to spare for a sync.
u64 WriteQueue::longestPauseNs() const { return 2 * writeNs_; }

// While the disk is at work and more is announced, a later receipt does not slow the clients down, and the next blocks
// can share the sync. The announced bytes count, because clients keep their queues on their own side.
bool WriteQueue::syncsWait() const {
    const bool at_work = flyingBytes_ > 0 || ring_.now().value < lastWrite_.value + longestPauseNs();
    return at_work && unwrittenBytes_ >= kBacklogBytes && unsyncedBytes_ < kMostUnsyncedBytes;
}

bool WriteQueue::recordsWait() const { return flyingBytes_ > 0 && gatheredBytes_ < kMostGatheredBytes; }

Task<> WriteQueue::gather() {
    if (!recordsWait()) co_return;
    auto company = recordNow_.wait();
    (void)co_await company;
}

Task<Result<>> WriteQueue::sync(SlotWritePtr slot) {
    const u64 until = ring_.now().value + kLongestSyncDelayNs;
    for (bool called = false; !called && syncsWait() && ring_.now().value < until;) {
        auto company = syncNow_.wait(ring_, std::clamp(longestPauseNs(), kMillisecond, kLongestGapNs / 2));
        called = co_await company;
    }
    syncNow_.pulse();
    co_await sleepFor(ring_, 0); // the others decide before the count starts again
    unsyncedBytes_ = 0;
    co_return co_await files_.sync(slot->file);
}

} // namespace skua::blocks
