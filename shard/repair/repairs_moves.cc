// Repairs, the part that moves blocks from full disks to emptier ones while nothing needs repair.
//
// The emptier disks ask: they know from the registry how full all are, and name those that are clearly fuller. A block that has
// moved stays on the old disk for kSafeAge, for readers who know only the old place. The leader remembers how much that is: else
// the full disks would look full for so long, and too much would move.
#include <algorithm>
#include "core/base/log.h"
#include "core/data/geometry.h"
#include "shard/repair/candidates.h"
#include "shard/repair/repairs.h"

namespace skua::shard {

namespace {

constexpr std::size_t kSpansPerAsk = 256; // that are looked at
constexpr std::size_t kMostSources = 16;
constexpr std::size_t kMostCursors = 10'000;
constexpr u64 kLookAgainNs = kMinute; // so that the other disks have their turn
constexpr u64 kErasedNs = kMinute;    // after kSafeAge: the old disk has asked for its garbage by then

} // namespace

std::optional<u8> movable(const SpanRecord& span, const Disks& disks, BlockServiceId from, BlockServiceId to) {
    if (span.repeats || damageOf(span, disks).needsRepair()) return std::nullopt;
    std::optional<u8> index;
    for (std::size_t i = 0; i < span.blocks.size(); i++) {
        const BlockServiceId service = span.blocks[i].service;
        if (service == from) index = static_cast<u8>(i);
        else if (service == to || disks.domain(service) == disks.domain(to)) return std::nullopt;
    }
    return index;
}

// What moved before this leader began is not known. It is over after kSafeAge, or when nothing waits to be erased.
bool Repairs::mayMove(const store::Reader& rows, Age now) {
    if (!complete_ || known_.spans > 0 || !queue_.empty()) return false;
    if (knowsMoves_) return true;
    if (led_ == Age{}) led_ = now;
    knowsMoves_ = !anyRow<Replaced>(rows, Replaced::All{}) || now.value >= led_.value + kSafeAge + kErasedNs;
    return knowsMoves_;
}

TakeMoves::Reply Repairs::takeMoves(const store::Reader& rows, const Disks& disks, const TakeMoves& ask, Age now) {
    TakeMoves::Reply reply;
    if (disks.changes() == 0) return reply;
    endLate(rows, disks, now);
    if (!mayMove(rows, now)) return reply;
    if (moveCursors_.size() > kMostCursors) moveCursors_.clear();
    MoveSearch search{.now = now, .spans_left = kSpansPerAsk, .moves = reply.moves};
    for (std::size_t t = 0; t < std::min(ask.takers.size(), kMostTakers); t++) {
        const MoveTaker& taker = ask.takers[t];
        if (!disks.takesBlocks(taker.service)) continue;
        const std::size_t most = std::min<std::size_t>(reply.moves.size() + taker.most, kMostTaken);
        for (std::size_t s = 0; s < std::min(taker.from.size(), kMostSources) && reply.moves.size() < most; s++) {
            const MoveSource& from = taker.from[s];
            if (from.percent <= taker.percent || disks.standing(from.service) != Standing::kThere) continue;
            const std::string* from_class = disks.classOf(from.service);
            if (!from_class || *from_class != *disks.classOf(taker.service)) continue;
            // One of each: so all that are full become emptier.
            const bool end = moveOne(rows, disks, taker, from, search);
            reply.more = reply.more || !end;
        }
    }
    return reply;
}

// Looks for a block of this disk that the taker may have, from where it looked last. True: there is none up to the end.
bool Repairs::moveOne(const store::Reader& rows, const Disks& disks, const MoveTaker& taker, const MoveSource& from,
                      MoveSearch& search) {
    MoveCursor& at = moveCursors_[{taker.service, from.service}];
    if (search.now < at.again) return true;
    if (search.spans_left == 0) return false;
    bool found = false;
    const auto visit = [&](const SpanKey& key, const SpanRecord& span) {
        if (search.spans_left == 0) return false;
        search.spans_left--;
        const auto index = movable(span, disks, from.service, taker.service);
        const u64 length = span.geometry.hole() ? 0 : geometry::blockLength(span.geometry, span.length);
        if (!index || length > from.longest || underWay_.contains(key)) return true;
        log::info("rebalance content={} offset={} block={} from={} to={} why=\"disk {} is {}% full, disk {} {}%\"",
                  key.content.value, key.offset, *index, from.service.value, taker.service.value, from.service.value,
                  from.percent, taker.service.value, taker.percent);
        underWay_[key] = {Age{search.now.value + kMoveNs}, from.service};
        search.moves.push_back({key.content, span, *index, taker.service});
        found = true;
        return false;
    };
    if (const auto next = walkSpansOn(rows, {from.service}, at.next, search.spans_left, visit)) {
        at.next = {next->content, found ? next->offset + 1 : next->offset};
        return false;
    }
    at = {{}, Age{search.now.value + kLookAgainNs}};
    return true;
}

void Repairs::moved(const SpanRecord& span, BlockServiceId from, Age now) {
    const u64 length = geometry::blockLength(span.geometry, span.length);
    moves_.add(now, 1);
    movedBytes_.add(now, static_cast<double>(length));
    rests_[from].push_back({Age{now.value + kSafeAge + kErasedNs}, length});
}

void Repairs::fill(GetMoves::Reply& reply, Age now) {
    for (const auto& [place, task] : underWay_) reply.under_way += task.from.value != 0;
    reply.blocks_per_hour = static_cast<u64>(moves_.of(now) * 3600);
    reply.bytes_per_s = static_cast<u64>(movedBytes_.of(now));
    for (auto& [disk, rests] : rests_) {
        while (!rests.empty() && rests.front().until <= now) rests.pop_front();
        u64 bytes = 0;
        for (const Rest& rest : rests) bytes += rest.bytes;
        if (bytes > 0) reply.rest.push_back({disk, bytes});
    }
    std::erase_if(rests_, [](const auto& one) { return one.second.empty(); });
}

} // namespace skua::shard
