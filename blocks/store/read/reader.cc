#include "blocks/store/read/reader.h"

#include "core/data/fingerprint.h"

#include "core/base/log.h"

namespace skua::blocks {

namespace {

constexpr u64 kSureNs = 3 * kSecond;          // a block is bad when it could not be read for so long ...
constexpr u64 kForgetNs = kMinute;            // ... with no more than this between two failures
constexpr std::size_t kMostUnreadable = 4096; // blocks that this is remembered of

Error notHere(const BlockId& id) { return {Code::NotFound, nameOf(id) + " is not here"}; }

} // namespace

Task<Result<Pages>> BlockReader::readFrom(Source source, BlockId id, u32 offset, u32 length, MakeBuffer shared) {
    const auto found = catalog_.find(id);
    if (!found) co_return notHere(id);
    const BlockRow row = *found;
    if (length == 0 || length > kMaxPiece || length % kPage != 0 || offset % kPage != 0 || offset > row.length ||
        length > row.length - offset)
        co_return Error(Code::Invalid, nameOf(id) + ": whole pages within the block, at most 1 MiB");
    if (traffic_.waiting >= options_.max_waiting) co_return Error(Code::Busy, dir_ + ": too many reads wait for the disk");
    space_.pin(placeOf(row)); // (segment 0 is no slot; pinning it does nothing but count)
    traffic_.users++;
    const SlotReader::Request request{id, row, offset, length, std::move(shared)};
    Result<Pages> out = Error(Code::Io);
    if (row.segment == 0) out = co_await readSmall(id, row, offset, length);
    else if (source == Source::kDisk || row.bad || unreadable_.contains(id)) out = co_await slots_.readUncached(request);
    else out = co_await slots_.read(request);
    traffic_.users--;
    traffic_.last_use = ring_.now();
    space_.unpin(placeOf(row));
    if (out) {
        traffic_.read_bytes += length;
        // One that is marked may be fine by now: its pages tell, and the scrub clears the mark.
        if (row.bad && firstBadPage(id, offset / kPage, out->data.data(), out->sums) != out->sums.size())
            co_return Error(Code::Corrupt, nameOf(id) + " is damaged on this disk");
        co_return out;
    }
    if (out.code() != Code::Io || !catalog_.find(id)) co_return out;
    if (!row.bad) {
        if (!failsForLong(id, out.error())) co_return Error(Code::Busy, nameOf(id) + " could not be read just now: ask again");
        (void)co_await mark(id, true);
    }
    co_return Error(Code::Corrupt, nameOf(id) + " cannot be read from this disk");
}

// Errors of a cable or a controller pass: a block is given up only when it fails again later. Other pieces of it may be read in
// between, and a block that fails again and again counts once a minute against its disk.
bool BlockReader::failsForLong(const BlockId& id, const Error& error) {
    const Monotonic now = ring_.now();
    if (unreadable_.size() >= kMostUnreadable) unreadable_.clear();
    const auto [it, fresh] = unreadable_.try_emplace(id, Failing{now, now});
    if (it->second.last.value + kForgetNs < now.value) it->second = {now, {}};
    if (fresh || it->second.last.value == 0) health_.noteTrouble("read failed", error);
    it->second.last = now;
    return now.value >= it->second.first.value + kSureNs;
}

Task<Result<Pages>> BlockReader::readSmall(BlockId id, BlockRow row, u32 offset, u32 length) {
    traffic_.waiting++;
    co_await smallReads_.acquire();
    traffic_.waiting--;
    Buffer whole = Buffer::allocate(row.length);
    std::vector<u64> sums(row.length / kPage);
    auto job = io_.run(Access::kRead, [&] { return index_.blocking()->readSmall(id, whole.span(), sums); });
    const auto done = co_await std::move(job);
    smallReads_.release();
    if (done.code() == Code::Unavailable) co_return done.error(); // it says nothing about the block
    if (done.code() == Code::NotFound) co_return notHere(id);
    if (!done) co_return Error(Code::Io, done.error().detail);
    const auto first = sums.begin() + offset / kPage;
    co_return Pages{whole.slice(offset, length), std::vector<u64>(first, first + length / kPage)};
}

Task<Result<bool>> BlockReader::verify(BlockId id) {
    const auto found = catalog_.find(id);
    if (!found) co_return notHere(id);
    const BlockRow row = *found;
    bool good = false;
    for (int looks = row.bad ? 1 : 2; looks > 0 && !good; looks--) { // what seems wrong is read again
        slots_.forget(id);
        CO_TRY(good, co_await looksWhole(id, row));
    }
    if (good) unreadable_.erase(id);
    if (good != row.bad) co_return good;
    if (good) log::info("whole again {} dir={}", nameOf(id), dir_);
    else log::error("damaged {} dir={}", nameOf(id), dir_);
    (void)co_await mark(id, !good); // where the index takes no rows it holds until the end of the process
    co_return good;
}

Task<Result<bool>> BlockReader::looksWhole(BlockId id, BlockRow row) {
    BlockSummer summer(id);
    for (u32 at = 0; at < row.length;) {
        const u32 n = std::min(kMaxPiece, row.length - at);
        const auto part = co_await readFrom(Source::kDisk, id, at, n, nullptr);
        if (part.code() == Code::Busy && !stopping_.isSet()) {
            co_await rest(kSecond);
            continue;
        }
        if (part.code() == Code::Corrupt) co_return false;
        CO_TRY_OK(part);
        if (firstBadPage(id, at / kPage, part->data.data(), part->sums) != part->sums.size()) co_return false;
        summer.add(at / kPage, part->sums);
        at += n;
    }
    co_return summer.sum() == row.sum;
}

Task<Result<Fingerprint>> BlockReader::fingerprint(BlockId id, u32 length) {
    Fingerprint sum{};
    for (u32 at = 0; at < length; at += kMaxPiece) {
        CO_TRY(const Pages part, co_await read(id, at, std::min(kMaxPiece, length - at)));
        if (firstBadPage(id, at / kPage, part.data.data(), part.sums) != part.sums.size())
            co_return Error(Code::Corrupt, nameOf(id) + " is damaged on this disk");
        addTo(sum, fingerprintOf(part.data.span(), at));
    }
    co_return sum;
}

Task<Result<>> BlockReader::mark(BlockId id, bool bad) {
    auto row = catalog_.find(id);
    if (!row || row->bad == bad) co_return Ok{};
    row->bad = bad;
    catalog_.mark(id, bad);
    slots_.forget(id);
    std::vector<IndexChange> changes{{blockKey(kBlockTable, id), wire::encode(*row)}};
    co_return co_await index_.commit(std::move(changes));
}

} // namespace skua::blocks
