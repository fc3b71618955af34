#include "blocks/store/writer.h"

namespace skua::blocks {

namespace {

bool aligned(const Buffer& b) { return reinterpret_cast<std::uintptr_t>(b.data()) % kPage == 0; }

Error notOpen(const BlockId& id) { return {Code::NotFound, nameOf(id) + " is not open here (any more): open it again"}; }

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
        w->place = *place;
        if (w->dropped) {
            giveBack(*w);
            co_return notOpen(id);
        }
        if (!file) {
            leave(w);
            co_return file.error();
        }
        w->file = *file;
    }
    w->ready = true;
    co_return false;
}

Task<Result<>> BlockWriter::piece(BlockId id, u32 offset, Buffer data, std::vector<u64> sums) {
    if (catalog_.find(id)) co_return Ok{}; // finished before: FinishBlock compares
    const auto it = open_.find(id);
    if (it == open_.end() || !it->second->ready || it->second->finishing) co_return notOpen(id);
    const WritingPtr w = it->second;
    if (data.empty() || data.size() != sums.size() * kPage || data.size() > kMaxPiece || offset % kPage != 0 ||
        offset > w->most || data.size() > w->most - offset)
        co_return Error(Code::Invalid, nameOf(id) + ": a piece that does not lie in the block");
    const u32 first = offset / kPage;
    if (const std::size_t bad = firstBadPage(id, first, data.data(), sums); bad != sums.size())
        co_return Error(Code::Corrupt, nameOf(id) + ": page " + std::to_string(first + bad) + " is not what its sum says");
    w->heard = ring_.now();

    // A piece that comes again, because its answer was lost, is here. With other bytes it is a mistake.
    std::size_t here = 0;
    for (std::size_t i = 0; i < sums.size(); i++) here += w->have[first + i];
    if (here != 0) {
        const std::vector<u64> before = w->summer.pageSums();
        bool same = here == sums.size();
        for (std::size_t i = 0; same && i < sums.size(); i++) same = before[first + i] == sums[i];
        if (!same) co_return Error(Code::Invalid, nameOf(id) + ": pages come twice, with other bytes");
        co_return Ok{};
    }
    if (traffic_.waiting >= options_.max_waiting) co_return Error(Code::Busy, dir_ + ": too many pieces wait for the disk");
    w->summer.add(first, sums);
    for (std::size_t i = 0; i < sums.size(); i++) w->have[first + i] = true;
    w->pages += static_cast<u32>(sums.size());
    if (!w->place) {
        std::memcpy(w->small.data() + offset, data.data(), data.size());
        co_return Ok{};
    }
    w->under_way++;
    traffic_.waiting++;
    co_await writes_.acquire();
    traffic_.waiting--;
    tasks_.spawn(writeTo(w, std::move(data), offset)); // it releases the permit
    co_return Ok{};
}

// Data or sums of a block, to its slot. Counted in w->under_way before.
Task<> BlockWriter::writeTo(WritingPtr w, Buffer data, u32 offset) {
    traffic_.last_use = ring_.now();
    if (!aligned(data)) data = Buffer::copyOf(data.view()); // from a transport that does not align: O_DIRECT needs it
    const auto done = co_await files_.write(*w->file, data.span(), space_.offsetOf(*w->place) + offset);
    if (!done) w->trouble = done.error();
    if (!done && done.code() != Code::NoSpace) health_.noteTrouble("write failed", done.error());
    traffic_.last_use = ring_.now();
    traffic_.written_bytes += data.size();
    writes_.release();
    if (--w->under_way == 0) {
        w->idle.pulse();
        if (w->dropped) giveBack(*w);
    }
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
    } else {
        w->trouble = done.error();
    }
    leave(w);
    w->finished.set();
    CO_TRY_OK(done);
    co_return Stored{length, sum};
}

Task<Result<>> BlockWriter::makeDurable(WritingPtr w, BlockRow row) {
    const std::vector<u64> sums = w->summer.pageSums();
    const u32 length = row.length;
    std::vector<IndexChange> changes;
    if (w->place) {
        // The sums go out beside the last pieces; then one sync for all.
        Buffer page = Buffer::allocate(sumsBytes(length / kPage));
        std::memset(page.data(), 0, page.size());
        std::memcpy(page.data(), sums.data(), sums.size() * sizeof(u64));
        w->under_way++;
        co_await writes_.acquire();
        tasks_.spawn(writeTo(w, std::move(page), length));
        while (w->under_way > 0) {
            auto idle = w->idle.wait();
            (void)co_await idle;
        }
        if (w->trouble.code != Code::Ok) co_return w->trouble;
        CO_TRY_OK(co_await files_.sync(w->file));
    } else {
        std::string value(w->small.view().substr(0, length));
        value.append(reinterpret_cast<const char*>(sums.data()), sums.size() * sizeof(u64));
        changes.push_back({smallKey(w->id), std::move(value), true});
        traffic_.written_bytes += length;
    }
    changes.push_back({blockKey(kBlockTable, w->id), wire::encode(row), false});
    changes.push_back({blockKey(kUnsettledTable, w->id), std::string(), false});
    co_return co_await index_.commit(std::move(changes));
}

Task<Result<Stored>> BlockWriter::write(BlockId id, u64 sum, Buffer data, std::vector<u64> sums, u64 owner) {
    const u32 length = static_cast<u32>(data.size());
    if (length == 0 || length > kMaxPiece) co_return Error(Code::Invalid, nameOf(id) + ": one piece has 1 byte to 1 MiB");
    CO_TRY(const bool whole, co_await open(id, length, owner));
    if (!whole) {
        const auto taken = co_await piece(id, 0, std::move(data), std::move(sums));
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
    if (const auto it = open_.find(w->id); it != open_.end() && it->second == w) {
        open_.erase(it);
        traffic_.users--;
    }
    if (w->dropped) return;
    w->dropped = true;
    if (const auto it = owners_.find(w->owner); it != owners_.end() && --it->second == 0) owners_.erase(it);
    if (w->under_way == 0) giveBack(*w);
}

void BlockWriter::giveBack(Writing& w) {
    if (!w.place) return;
    space_.giveBack(*w.place);
    w.place.reset();
}

} // namespace skua::blocks
