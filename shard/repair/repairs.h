// Repairs: which spans miss blocks, and which disk each missing block is written to again. The memory of a shard's leader;
// a new leader finds everything again.
//
//   rows `o SERVICE content` ──look()──► queued, the most endangered first ──take()──► under way ──ReplaceBlock──► whole
//   of lost and drained disks,              ▲                                              │
//   and of suspects (crowding.h)            └────────── not done within kTaskNs ───────────┘
//
// Block services ask for work when the registry says that there is some (registry/summaries.h). So who gets a block is alive and
// has room, each service sets its own pace, and the leader neither sends requests nor watches them. A repair that is given out
// twice does no harm: ReplaceBlock names the block that it replaces, and only the first one finds it there, whoever that is.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include "core/store/kv.h"
#include "shard/messages.h"
#include "shard/repair/crowding.h"
#include "shard/repair/disks.h"

namespace skua::shard {

inline constexpr u64 kTaskNs = 30 * kSecond;        // a service has for one block; then another one gets it, too
inline constexpr u64 kMoveNs = 10 * kMinute;        // for one that moves: nobody waits for it
inline constexpr std::size_t kMostQueued = 200'000; // spans; the least endangered are found again later
inline constexpr std::size_t kMostTakers = 64;      // disks in one request
inline constexpr std::size_t kMostTaken = 16;       // blocks in one answer

// What a span has left.
struct Damage {
    u32 left = 0;    // blocks that can be read
    u32 bad = 0;     // blocks of which parts can perhaps be read: the last resort
    u32 missing = 0; // on lost disks, bad, or left out when it was written
    u32 leaving = 0; // of those left, on disks that are being drained
    u32 crowded = 0; // beyond the first of each failure domain
    bool needsRepair() const { return missing + leaving + crowded > 0; }
    bool readable(const SpanRecord& span) const { return left + bad >= span.geometry.data; }
    // Failure domains that may be lost before bytes are, at least.
    u8 spare(const SpanRecord& span) const { return static_cast<u8>(left - std::min(left, span.geometry.data + crowded)); }
};
Damage damageOf(const SpanRecord& span, const Disks& disks);

// The block of the span that `disk` may write again. The span has no block in the disk's failure domain, or the block is in that
// domain already, or it leaves one that has at least two blocks more. None: there is no such.
std::optional<u8> blockFor(const SpanRecord& span, const Disks& disks, BlockServiceId disk);
// Whether blockFor() has a block for any disk that takes blocks.
bool hasTaker(const SpanRecord& span, const Disks& disks);
// The block that may move between these disks so that the span still has at most one in each failure domain. None: there is no
// such, or the span needs repair.
std::optional<u8> movable(const SpanRecord& span, const Disks& disks, BlockServiceId from, BlockServiceId to);

class Repairs {
public:
    // A bounded part of the search for work; called often.
    void look(const store::Reader& rows, const Disks& disks, Age now);
    std::vector<Repair> take(const store::Reader& rows, const Disks& disks, const TakeRepairs& ask, Age now);
    // May this replacement go into the log? It must not undo what another one has done meanwhile.
    Result<> admit(const SpanRecord& span, const Disks& disks, const ReplaceBlock& op) const;
    void replaced(const store::Reader& rows, const Disks& disks, const ReplaceBlock& op, Age now);
    void fill(GetRepairs::Reply& reply, Age now) const;
    bool hasWork() const; // block servers should call take()
    bool surveying() const { return surveying_; }
    Crowding& crowding() { return crowding_; }
    // Disks that were removed some time ago and never take their garbage: for RetireService.
    std::vector<BlockServiceId> toRetire(const store::Reader& rows, const Disks& disks, Age now);

    // repairs_moves.cc: rebalancing
    TakeMoves::Reply takeMoves(const store::Reader& rows, const Disks& disks, const TakeMoves& ask, Age now);
    void fill(GetMoves::Reply& reply, Age now);

private:
    using Queued = std::pair<u8, SpanKey>; // how many more blocks the span can lose; where it is
    struct Task {
        Age until;
        BlockServiceId from; // 0: a repair; else a healthy block moves
    };
    struct Tally {
        u64 spans = 0, blocked = 0, unreadable = 0;
    };
    struct Rate { // decays by half in about ten seconds
        double a_second = 0;
        Age at;
        double of(Age now) const;
        void add(Age now, double amount);
    };
    void beginSurvey(const store::Reader& rows, const Disks& disks, Age now);
    bool hasNewSuspects() const { return !std::ranges::includes(services_, crowding_.suspects()); }
    void endLate(const store::Reader& rows, const Disks& disks, Age now);
    void note(ContentId content, const SpanRecord& span, const Disks& disks, Tally& tally);
    void giveTo(const store::Reader& rows, const Disks& disks, const RepairTaker& taker, Age now, std::vector<Repair>& out);

    struct MoveCursor {
        SpanKey next;
        Age again; // all was looked at: not before this time
    };
    struct Rest { // of blocks that moved away
        Age until;
        u64 bytes = 0;
    };
    struct MoveSearch { // of one request
        Age now;
        std::size_t spans_left = 0; // that may still be looked at
        std::vector<Repair>& moves;
    };
    bool mayMove(const store::Reader& rows, Age now);
    bool moveOne(const store::Reader& rows, const Disks& disks, const MoveTaker& taker, const MoveSource& from,
                 MoveSearch& search);
    void moved(const SpanRecord& span, BlockServiceId from, Age now);

    Crowding crowding_;
    std::set<Queued> queue_;
    std::map<SpanKey, Task> underWay_;
    std::set<SpanKey> overdue_; // queued again because a disk did not finish them: any class may take them
    std::map<std::pair<BlockServiceId, u8>, SpanKey> passed_; // what a disk could not take is not shown to it again at once
    Tally known_, found_;                                     // by the last whole survey, and by the one that is under way
    bool complete_ = false, surveying_ = false;
    u64 changes_ = 0; // of the disks, that the survey knows
    std::set<BlockServiceId> services_;
    SpanKey cursor_;       // where the survey continues
    std::size_t step_ = 0; // spans in one look
    Age began_, ended_, next_, looked_;
    Rate spans_, bytes_;
    std::set<BlockServiceId> removed_; // that have garbage, when last looked at
    Age removedAt_;
    std::map<std::pair<BlockServiceId, BlockServiceId>, MoveCursor> moveCursors_; // to, from
    std::map<BlockServiceId, std::deque<Rest>> rests_;                            // by disk, the oldest first
    Rate moves_, movedBytes_;
    bool knowsMoves_ = false;
    Age led_;
};

} // namespace skua::shard
