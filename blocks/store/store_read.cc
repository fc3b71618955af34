#include <algorithm>
#include <cstring>
#include <unordered_set>
#include "blocks/store/store.h"
#include "core/base/log.h"

namespace skua::blocks {
namespace {

constexpr u64 kSumsKept = 4u << 20; // pages whose sums are kept in memory: 32 MiB, of 16 GiB of data
constexpr std::size_t kEraseTogether = 1024;
constexpr u64 kSureNs = 3 * kSecond;          // a block is bad when it could not be read for so long ...
constexpr u64 kForgetNs = kMinute;            // ... with no more than this between two failures
constexpr std::size_t kMostUnreadable = 4096; // blocks that this is remembered of
constexpr u8 kUnclaimedSteps = 30;

std::string nameOf(const BlockId& id) {
    return "block " + std::to_string(id.content.value) + "." + std::to_string(id.reservation.value) + "." + std::to_string(id.n);
}

} // namespace

// --- which slots are being read --------------------------------------------------------------------------

void Store::pin(Place place) { pins_[place]++; }

void Store::unpin(Place place) {
    const auto it = pins_.find(place);
    CHECK(it != pins_.end());
    if (--it->second > 0) return;
    pins_.erase(it);
    if (dying_.erase(place)) slots_.release(place);
}

void Store::releaseWhenUnread(Place place) {
    if (pins_.contains(place)) dying_.insert(place);
    else slots_.release(place);
}

// --- reading -----------------------------------------------------------------------------------------------

Task<Result<Store::Read>> Store::read(BlockId id, u32 offset, u32 length, Buffer into) {
    const auto it = blocks_.find(id);
    if (it == blocks_.end()) co_return Error(Code::NotFound, nameOf(id) + " is not here");
    const Entry entry = it->second;
    if (length == 0 || length > kMaxPiece || length % kPage != 0 || offset % kPage != 0 || offset > entry.length ||
        length > entry.length - offset)
        co_return Error(Code::Invalid, nameOf(id) + ": whole pages within the block, at most 1 MiB");
    if (waiting_ >= options_.max_waiting) co_return Error(Code::Busy, dir_ + ": too many reads wait for the disk");
    pin(entry.place); // (segment 0 is no slot; pinning it does nothing but count)
    waiting_++;
    readsNow_++;
    co_await reads_.acquire();
    waiting_--;
    Result<Read> out = Error(Code::Io);
    if (entry.place.segment == 0) out = co_await readSmall(id, entry, offset, length);
    else out = co_await readSlot(id, entry, offset, length, into);
    reads_.release();
    readsNow_--;
    lastUse_ = ring_.now();
    unpin(entry.place);
    if (out) {
        readBytes_ += length;
        // One that is marked may be fine by now: its pages tell, and the scrub clears the mark.
        if (entry.bad && firstBadPage(id, offset / kPage, out->data.data(), out->sums) != out->sums.size())
            co_return Error(Code::Corrupt, nameOf(id) + " is damaged on this disk");
        co_return out;
    }
    if (out.code() != Code::Io || !blocks_.contains(id)) co_return out;
    if (!entry.bad) {
        if (!failsForLong(id, out.error())) co_return Error(Code::Busy, nameOf(id) + " could not be read just now: ask again");
        (void)co_await mark(id, true);
    }
    co_return Error(Code::Corrupt, nameOf(id) + " cannot be read from this disk");
}

// Errors of a cable or a controller pass: a block is given up only when it fails again later. Other pieces of it may be read in
// between, and a block that fails again and again counts once a minute against its disk.
bool Store::failsForLong(const BlockId& id, const Error& error) {
    const Monotonic now = ring_.now();
    if (unreadable_.size() >= kMostUnreadable) unreadable_.clear();
    const auto [it, fresh] = unreadable_.try_emplace(id, Failing{now, now});
    if (it->second.last.value + kForgetNs < now.value) it->second = {now, {}};
    if (fresh || it->second.last.value == 0) noteTrouble("read failed", error);
    it->second.last = now;
    return now.value >= it->second.first.value + kSureNs;
}

Task<Result<Store::Read>> Store::readSlot(BlockId id, Entry entry, u32 offset, u32 length, Buffer into) {
    const auto file = co_await fileOf(entry.place.segment);
    if (!file) co_return Error(file.code() == Code::Unavailable ? Code::Unavailable : Code::Io, file.error().detail);
    const int fd = (*file)->fd;
    const u64 begin = slots_.offsetOf(entry.place);
    Read out;
    if (length == entry.length && length <= kMaxPiece / 2 && !sums_.contains(id)) {
        // A small block, whole: its sums follow it, so they come along.
        out.data = Buffer::allocate(length + sumsBytes(length / kPage));
        CO_TRY_OK(co_await readAll(fd, out.data.data(), static_cast<u32>(out.data.size()), begin));
        out.sums.resize(length / kPage);
        std::memcpy(out.sums.data(), out.data.data() + length, out.sums.size() * sizeof(u64));
        out.data.shrink(length);
        co_return out;
    }
    // The whole block's sums come with the first piece, beside the data, and serve the others.
    std::shared_ptr<Sums> sums;
    if (const auto known = sums_.find(id); known != sums_.end()) {
        sums = known->second;
    } else {
        sums = std::make_shared<Sums>();
        sums->all.resize(entry.length / kPage);
        remember(id, sums);
        pin(entry.place);
        tasks_.spawn(loadSums(id, sums, entry, *file));
    }
    if (into.size() == length) out.data = std::move(into);
    else out.data = length <= pieces_.bufferSize() / 2 ? Buffer::allocate(length) : pieces_.take();
    out.data.shrink(length);
    CO_TRY_OK(co_await readAll(fd, out.data.data(), length, begin + offset));
    auto there = sums->there.wait();
    (void)co_await there;
    if (sums->trouble.code != Code::Ok) {
        if (const auto known = sums_.find(id); known != sums_.end() && known->second == sums) forgetSums(id);
        co_return sums->trouble;
    }
    const auto first = sums->all.begin() + offset / kPage;
    out.sums.assign(first, first + length / kPage);
    co_return out;
}

Task<> Store::loadSums(BlockId id, std::shared_ptr<Sums> sums, Entry entry, FilePtr file) {
    const Buffer page = Buffer::allocate(sumsBytes(entry.length / kPage));
    const auto done =
        co_await readAll(file->fd, page.data(), static_cast<u32>(page.size()), slots_.offsetOf(entry.place) + entry.length);
    if (done) std::memcpy(sums->all.data(), page.data(), sums->all.size() * sizeof(u64));
    else sums->trouble = done.error();
    // They are kept for later reads, so one wrong look at them must not stay.
    if (done && blockSum(id, sums->all) != entry.sum) sums->trouble = Error(Code::Io, nameOf(id) + ": its sums are damaged");
    sums->there.set();
    unpin(entry.place);
    co_return Ok{};
}

void Store::remember(const BlockId& id, std::shared_ptr<Sums> sums) {
    sumsPages_ += sums->all.size();
    sums_[id] = std::move(sums);
    sumsOrder_.push_back(id);
    if (sumsOrder_.size() > 2 * sums_.size() + 1024) { // most were forgotten, or remembered anew
        std::unordered_set<BlockId, IdHash> seen;
        std::deque<BlockId> order;
        for (auto one = sumsOrder_.rbegin(); one != sumsOrder_.rend(); ++one)
            if (sums_.contains(*one) && seen.insert(*one).second) order.push_front(*one);
        sumsOrder_ = std::move(order);
    }
    while (sumsPages_ > kSumsKept && sumsOrder_.size() > 1) {
        forgetSums(sumsOrder_.front());
        sumsOrder_.pop_front();
    }
}

void Store::forgetSums(const BlockId& id) {
    const auto it = sums_.find(id);
    if (it == sums_.end()) return;
    sumsPages_ -= std::min<u64>(sumsPages_, it->second->all.size());
    sums_.erase(it);
}

Task<Result<>> Store::readAll(int fd, u8* into, u32 size, u64 at) {
    for (u32 done = 0; done < size;) {
        const auto n = co_await io_.read(fd, into + done, size - done, at + done);
        if (!n) co_return Error(Code::Io, n.error().detail);
        if (*n <= 0) co_return Error(Code::Io, "a segment ended early");
        done += static_cast<u32>(*n);
    }
    co_return Ok{};
}

Task<Result<Store::Read>> Store::readSmall(BlockId id, Entry entry, u32 offset, u32 length) {
    Buffer whole = Buffer::allocate(entry.length);
    std::vector<u64> sums(entry.length / kPage);
    auto job = io_.run(Access::kRead, [&] { return index_->readSmall(id, whole.span(), sums); });
    const auto done = co_await std::move(job);
    if (done.code() == Code::Unavailable) co_return done.error(); // it says nothing about the block
    if (!done && done.code() == Code::NotFound) co_return Error(Code::NotFound, nameOf(id) + " is not here");
    if (!done) co_return Error(Code::Io, done.error().detail);
    Read out;
    out.data = whole.slice(offset, length);
    const auto first = sums.begin() + offset / kPage;
    out.sums.assign(first, first + length / kPage);
    co_return out;
}

Task<Result<bool>> Store::verify(BlockId id) {
    const auto it = blocks_.find(id);
    if (it == blocks_.end()) co_return Error(Code::NotFound, nameOf(id) + " is not here");
    const Entry entry = it->second;
    bool good = false;
    for (int looks = entry.bad ? 1 : 2; looks > 0 && !good; looks--) { // what seems wrong is read again
        forgetSums(id);
        CO_TRY(good, co_await looksWhole(id, entry));
    }
    if (good) unreadable_.erase(id);
    if (good != entry.bad) co_return good;
    if (good) log::info("whole again {} dir={}", nameOf(id), dir_);
    else log::error("damaged {} dir={}", nameOf(id), dir_);
    (void)co_await mark(id, !good); // where the index takes no rows it holds until the end of the process
    co_return good;
}

Task<Result<bool>> Store::looksWhole(BlockId id, Entry entry) {
    BlockSummer summer(id);
    for (u32 at = 0; at < entry.length;) {
        const u32 n = std::min(kMaxPiece, entry.length - at);
        const auto part = co_await read(id, at, n);
        if (part.code() == Code::Busy && !stopping_.isSet()) {
            auto rest = stopping_.wait(ring_, kSecond);
            (void)co_await rest;
            continue;
        }
        if (part.code() == Code::Corrupt) co_return false;
        CO_TRY_OK(part);
        if (firstBadPage(id, at / kPage, part->data.data(), part->sums) != part->sums.size()) co_return false;
        summer.add(at / kPage, part->sums);
        at += n;
    }
    co_return summer.sum() == entry.sum;
}

Task<Result<>> Store::mark(BlockId id, bool bad) {
    const auto it = blocks_.find(id);
    if (it == blocks_.end() || it->second.bad == bad) co_return Ok{};
    it->second.bad = bad;
    if (bad) bad_.insert(id);
    else bad_.erase(id);
    const Entry entry = it->second;
    const BlockRow row{entry.place.segment, entry.place.slot, entry.length, entry.sum, bad};
    std::vector<IndexChange> changes;
    changes.push_back({blockKey(kBlockTable, id), wire::encode(row), false});
    const auto done = co_await commit(std::move(changes));
    co_return done;
}

Task<Result<std::vector<BlockInfo>>> Store::list(BlockId after, u32 limit) {
    std::vector<BlockInfo> out;
    auto job = io_.run(Access::kRead, [&]() -> Result<> {
        TRY(out, index_->list(after, limit));
        return Ok{};
    });
    CO_TRY_OK(co_await std::move(job));
    co_return out;
}

// --- erasing, and whose fate is known ------------------------------------------------------------------------

Task<Result<>> Store::erase(std::vector<BlockId> ids) {
    for (std::size_t from = 0; from < ids.size(); from += kEraseTogether) {
        // Gone for new readers at once; its slot is free when that is durable and the last read is over.
        std::vector<std::pair<BlockId, Entry>> going;
        std::vector<IndexChange> changes;
        for (std::size_t i = from; i < std::min(ids.size(), from + kEraseTogether); i++) {
            const BlockId id = ids[i];
            drop(id);
            const auto it = blocks_.find(id);
            if (it == blocks_.end()) continue;
            going.emplace_back(id, it->second);
            blocks_.erase(it);
            forgetSums(id);
            changes.push_back({blockKey(kBlockTable, id), std::nullopt, false});
            changes.push_back({blockKey(kUnsettledTable, id), std::nullopt, false});
            if (going.back().second.place.segment == 0) changes.push_back({smallKey(id), std::nullopt, true});
        }
        if (going.empty()) continue;
        const auto done = co_await commit(std::move(changes));
        for (const auto& [id, entry] : going) {
            if (!done) {
                blocks_.emplace(id, entry);
                continue;
            }
            unsettled_.erase(id);
            usedBytes_ -= entry.length;
            bad_.erase(id);
            erased_++;
            if (entry.place.segment == 0) {
                smallBytes_ -= smallBytesOf(entry.length);
                erasedSmallBytes_ += smallBytesOf(entry.length);
            } else {
                releaseWhenUnread(entry.place);
            }
        }
        CO_TRY_OK(done);
    }
    co_return Ok{};
}

Task<Result<>> Store::settle(std::vector<BlockId> ids) {
    std::vector<IndexChange> changes;
    for (const BlockId& id : ids)
        if (unsettled_.erase(id)) changes.push_back({blockKey(kUnsettledTable, id), std::nullopt, false});
    if (changes.empty()) co_return Ok{};
    const auto done = co_await commit(std::move(changes));
    co_return done;
}

Task<Result<>> Store::unsettleAll() {
    constexpr u32 kTogether = 10'000;
    BlockId after;
    for (;;) {
        CO_TRY(const auto part, co_await list(after, kTogether));
        if (part.empty()) co_return Ok{};
        after = part.back().id;
        std::vector<IndexChange> changes;
        std::vector<BlockId> ids;
        for (const BlockInfo& block : part) {
            if (!blocks_.contains(block.id) || !unsettled_.emplace(block.id, Asked{ring_.now(), false, 0, {}}).second) continue;
            askQueue_.push_back(block.id);
            changes.push_back({blockKey(kUnsettledTable, block.id), std::string(), false});
            ids.push_back(block.id);
        }
        if (changes.empty()) continue;
        const auto done = co_await commit(std::move(changes));
        if (done) continue;
        for (const BlockId& id : ids) unsettled_.erase(id); // so that they are written the next time
        co_return done.error();
    }
}

Task<Result<std::vector<BlockId>>> Store::unclaimed(std::vector<BlockId> ids, u64 keep_ns) {
    std::vector<BlockId> over;
    std::vector<IndexChange> changes;
    const Monotonic now = ring_.now();
    for (const BlockId& id : ids) {
        const auto it = unsettled_.find(id);
        if (it == unsettled_.end()) continue;
        Asked& a = it->second;
        if (a.counted.value == 0) {
            a.counted = now;
        } else if (now.value - a.counted.value >= keep_ns / kUnclaimedSteps) { // one step, however long the machine slept
            a.counted = now;
            a.steps++;
            changes.push_back({blockKey(kUnsettledTable, id), std::string(1, static_cast<char>(a.steps)), false});
        }
        if (keep_ns > 0 && a.steps < kUnclaimedSteps) continue;
        a.steps = kUnclaimedSteps - 1; // should it not be erased now
        over.push_back(id);
    }
    if (!changes.empty()) { CO_TRY_OK(co_await commit(std::move(changes))); }
    co_return over;
}

std::vector<BlockId> Store::unsettled() const {
    std::vector<BlockId> ids;
    ids.reserve(unsettled_.size());
    for (const auto& [id, _] : unsettled_) ids.push_back(id);
    return ids;
}

std::vector<BlockId> Store::toAsk(u64 first_after_ns, u64 again_after_ns, std::size_t limit) {
    std::vector<BlockId> out;
    const u64 now = ring_.now().value;
    for (std::size_t left = askQueue_.size(); left > 0 && out.size() < limit; left--) {
        const BlockId id = askQueue_.front();
        const auto it = unsettled_.find(id);
        if (it == unsettled_.end()) { // settled or erased since
            askQueue_.pop_front();
            continue;
        }
        Asked& a = it->second;
        if (now < a.since.value + (a.asked ? again_after_ns : first_after_ns)) {
            // Kept in order of asking, so those behind wait too; but not behind one that was asked before.
            if (!a.asked) break;
            askQueue_.pop_front();
            askQueue_.push_back(id);
            continue;
        }
        a.since = Monotonic{now};
        a.asked = true;
        out.push_back(id);
        askQueue_.pop_front();
        askQueue_.push_back(id);
    }
    return out;
}

} // namespace skua::blocks
