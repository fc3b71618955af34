#include "blocks/store/write/writer.h"

#include <algorithm>
#include "core/data/fingerprint.h"

namespace skua::blocks {

namespace {

constexpr u64 kMostKeptBytes = 64u << 20; // of all blocks that wait for the journal; further ones are synced in their slots

bool aligned(const Buffer& b) { return reinterpret_cast<std::uintptr_t>(b.data()) % kPage == 0; }

Error notOpen(const BlockId& id) { return {Code::NotFound, nameOf(id) + " is not open here (any more): open it again"}; }

WriteQueue::Part sumsPart(const BlockSummer& summer) {
    const std::vector<u64> sums = summer.pageSums();
    Buffer pages = Buffer::allocate(sumsBytes(summer.pages()));
    std::memset(pages.data(), 0, pages.size());
    std::memcpy(pages.data(), sums.data(), sums.size() * sizeof(u64));
    return {summer.pages() * kPage, std::move(pages)};
}

} // namespace

Task<Result<bool>> BlockWriter::open(BlockId id, u32 most, u64 owner) {
    if (most == 0 || most > kMaxBlock) co_return Error(Code::Invalid, nameOf(id) + ": a block has 1 byte to 16 MiB");
    if (id.content.none() || !id.content.wellFormed()) co_return Error(Code::Invalid, "a block of no content");
    // A writer that comes again begins anew; one that is being finished is waited for.
    for (;;) {
        if (catalog_.find(id)) co_return true;
        const auto it = open_.find(id);
        if (it == open_.end()) break;
        const WritingPtr before = it->second;
        if (!before->finishing) {
            leave(before);
            continue;
        }
        auto finished = before->finished.wait();
        (void)co_await finished;
    }
    if (health_.readOnly()) co_return Error(Code::ReadOnly, dir_ + " takes no blocks: it had I/O errors");
    if (stopping_.isSet()) co_return Error(Code::Unavailable, "stopping");
    if (open_.size() >= options_.max_open || owners_[owner] >= options_.max_open_per_owner)
        co_return Error(Code::Busy, dir_ + ": too many blocks are being written");
    const u32 whole = (most + kPage - 1) / kPage * kPage;
    const auto w = std::make_shared<Writing>(id, whole, owner);
    w->heard = ring_.now();
    open_[id] = w;
    owners_[owner]++;
    traffic_.users++;
    if (space_.fitsIntoIndex(whole)) {
        w->small = Buffer::allocate(whole);
    } else {
        const auto place = co_await space_.takeSlot(whole);
        if (!place) {
            leave(w);
            co_return place.error();
        }
        const auto file = co_await files_.openToChange(place->segment);
        if (w->dropped || !file) {
            space_.giveBack(*place);
            if (w->dropped) co_return notOpen(id);
            leave(w);
            co_return file.error();
        }
        w->place = *place;
        w->slot = queue_.open(*file, space_.offsetOf(*place), whole);
    }
    w->ready = true;
    co_return false;
}

// The full pieces of a block go to one loop, so that they reach the disk in their order.
Task<BlockWriter::Examined> BlockWriter::examine(const BlockId& id, u32 offset, const Buffer& data,
                                                 const std::vector<u64>& sums) {
    Examined seen;
    std::function<void()> check = [&] {
        if (data.size() == sums.size() * kPage) seen.first_bad = firstBadPage(id, offset / kPage, data.data(), sums);
        seen.fingerprint = fingerprintOf(data.span(), offset);
    };
    const u64 key = IdHash()(id);
    co_await computeOn(options_.loops, data.size(), std::move(check), key);
    co_return seen;
}

Task<Result<>> BlockWriter::piece(BlockId id, u32 offset, Buffer data, std::vector<u64> sums) {
    const Examined seen = co_await examine(id, offset, data, sums);
    co_return co_await takePiece(id, offset, std::move(data), std::move(sums), seen);
}

Task<Result<>> BlockWriter::takePiece(BlockId id, u32 offset, Buffer data, std::vector<u64> sums, Examined seen) {
    const u32 first = offset / kPage;
    if (catalog_.find(id)) co_return Ok{}; // finished before: FinishBlock compares
    const auto it = open_.find(id);
    if (it == open_.end() || !it->second->ready || it->second->finishing) co_return notOpen(id);
    const WritingPtr w = it->second;
    if (data.empty() || data.size() != sums.size() * kPage || data.size() > kMaxPiece || offset % kPage != 0 ||
        offset > w->most || data.size() > w->most - offset)
        co_return Error(Code::Invalid, nameOf(id) + ": a piece that does not lie in the block");
    if (seen.first_bad != sums.size())
        co_return Error(Code::Corrupt,
                        nameOf(id) + ": page " + std::to_string(first + seen.first_bad) + " is not what its sum says");
    w->heard = ring_.now();

    // A piece that comes again, because its answer was lost, is here. With other bytes it is a mistake.
    const auto have = w->have.begin() + first;
    if (const auto here = std::count(have, have + std::ssize(sums), true); here != 0) {
        const std::vector<u64> before = w->summer.pageSums();
        if (here != std::ssize(sums) || !std::equal(sums.begin(), sums.end(), before.begin() + first))
            co_return Error(Code::Invalid, nameOf(id) + ": pages come twice, with other bytes");
        co_return Ok{};
    }
    if (traffic_.waiting >= options_.max_waiting) co_return Error(Code::Busy, dir_ + ": too many pieces wait for the disk");
    w->summer.add(first, sums);
    addTo(w->fingerprint, seen.fingerprint);
    std::fill_n(have, sums.size(), true);
    w->pages += static_cast<u32>(sums.size());
    if (!w->place) {
        std::memcpy(w->small.data() + offset, data.data(), data.size());
        co_return Ok{};
    }
    if (!aligned(data)) data = Buffer::copyOf(data.view()); // from a transport that does not align: O_DIRECT needs it
    std::optional<WriteQueue::Part> behind;
    if (w->pages * kPage == w->most) behind = sumsPart(w->summer);
    if (data.size() == w->most && index_.hasJournal() && keptBytes_ < kMostKeptBytes) {
        w->kept = {data, behind->bytes};
        keptBytes_ += w->most;
    }
    WriteQueue::Part part{offset, std::move(data)};
    co_await queue_.add(w->slot, std::move(part), std::move(behind));
    co_return Ok{};
}

Task<Result<Stored>> BlockWriter::finish(BlockId id, u32 length, u64 sum) {
    WritingPtr w;
    for (;;) {
        if (const auto there = catalog_.find(id)) {
            if (there->length == length && there->sum == sum) co_return Stored{length, sum};
            co_return Error(Code::Exists, nameOf(id) + " is here with other bytes");
        }
        const auto it = open_.find(id);
        if (it == open_.end() || !it->second->ready) co_return notOpen(id);
        w = it->second;
        if (!w->finishing) break;
        auto finished = w->finished.wait(); // the same request again, or another's
        (void)co_await finished;
    }
    if (length == 0 || length % kPage != 0 || length > w->most || w->pages != length / kPage ||
        w->summer.pages() != length / kPage)
        co_return Error(Code::Invalid, nameOf(id) + ": " + std::to_string(w->pages) + " pages have come, not a block of " +
                                           std::to_string(length) + " bytes");
    if (w->summer.sum() != sum) {
        leave(w);
        co_return Error(Code::Corrupt, nameOf(id) + ": its pages do not give its sum");
    }
    w->finishing = true;
    const Place place = w->place.value_or(Place{});
    const BlockRow row{place.segment, place.slot, length, sum, false};
    const auto done = co_await makeDurable(w, row);
    if (done) {
        catalog_.add(id, row);
        unsettled_.add(id);
        if (w->place) space_.shrink(place, length);
        w->place.reset(); // the block's now
    }
    leave(w);
    w->finished.set();
    CO_TRY_OK(done);
    co_return Stored{length, sum, w->fingerprint};
}

Task<Result<>> BlockWriter::makeDurable(WritingPtr w, BlockRow row) {
    const u32 length = row.length;
    std::vector<IndexChange> changes;
    std::optional<UnsyncedBlock> unsynced;
    if (w->place) {
        if (length < w->most) queue_.addSums(w->slot, sumsPart(w->summer));
        CO_TRY_OK(co_await queue_.written(w->slot));
        if (w->kept.empty()) {
            CO_TRY_OK(co_await queue_.sync(w->slot));
        } else {
            co_await queue_.gather();
            unsynced = UnsyncedBlock{{w->id, row.segment, w->slot->begin, storedBytes(length)}, w->slot->file, w->kept};
        }
    } else {
        const std::vector<u64> sums = w->summer.pageSums();
        std::string value(w->small.view().substr(0, length));
        value.append(reinterpret_cast<const char*>(sums.data()), sums.size() * sizeof(u64));
        changes.push_back({smallKey(w->id), std::move(value), true});
        traffic_.written_bytes += length;
    }
    changes.push_back({blockKey(kBlockTable, w->id), wire::encode(row), false});
    changes.push_back({blockKey(kUnsettledTable, w->id), std::string(), false});
    co_return co_await index_.commit(std::move(changes), std::move(unsynced));
}

Task<Result<Stored>> BlockWriter::write(BlockId id, u64 sum, Buffer data, std::vector<u64> sums, u64 owner) {
    const u32 length = static_cast<u32>(data.size());
    if (length == 0 || length > kMaxPiece) co_return Error(Code::Invalid, nameOf(id) + ": one piece has 1 byte to 1 MiB");
    // Before the block is opened, because the same request may come again meanwhile and open it anew.
    const Examined seen = co_await examine(id, 0, data, sums);
    CO_TRY(const bool whole, co_await open(id, length, owner));
    if (!whole) {
        const auto taken = co_await takePiece(id, 0, std::move(data), std::move(sums), seen);
        if (!taken) {
            drop(id);
            co_return taken.error();
        }
    }
    co_return co_await finish(id, length, sum);
}

void BlockWriter::drop(BlockId id) {
    const auto it = open_.find(id);
    if (it != open_.end() && !it->second->finishing) leave(it->second);
}

void BlockWriter::dropAbandoned() {
    const u64 now = ring_.now().value;
    std::vector<WritingPtr> abandoned;
    for (const auto& [id, w] : open_)
        if (!w->finishing && (stopping_.isSet() || (w->ready && w->heard.value + options_.expire_ns < now)))
            abandoned.push_back(w);
    for (const auto& w : abandoned) leave(w);
}

void BlockWriter::leave(WritingPtr w) {
    if (std::exchange(w->dropped, true)) return;
    open_.erase(w->id);
    traffic_.users--;
    if (const auto it = owners_.find(w->owner); it != owners_.end() && --it->second == 0) owners_.erase(it);
    if (!w->kept.empty()) keptBytes_ -= w->most;
    if (w->place) tasks_.spawn(giveBack(w));
}

Task<> BlockWriter::giveBack(WritingPtr w) {
    queue_.drop(w->slot);
    (void)co_await queue_.written(w->slot);
    space_.giveBack(*w->place);
}

} // namespace skua::blocks
